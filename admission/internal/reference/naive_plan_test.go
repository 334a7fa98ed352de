package reference

import "github.com/admitd/admit/admission"

func (n *naive) removesUsedPlan(next admission.Policy) bool {
	for _, is := range next.Pools {
		p := n.pool(is.Name)
		if p == nil {
			continue
		}
		for _, row := range p.puts {
			_, had := p.policy.Plans[row.Plan]
			if _, has := is.Plans[row.Plan]; had && !has {
				return true
			}
		}
	}
	return false
}
