package reference

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// choices reads what the model takes as given from the log entry that the core has just applied.
func (a *agreement) choices(results []admission.Result) choices {
	c := choices{results, a.core.Ended(), map[inPool]bool{}, map[inPool]bool{}, map[inPool]bool{}}
	before := map[uint64]bool{}
	for _, row := range a.rows {
		switch r := row.(type) {
		case admission.TenantRow:
			before[r.Num] = true
		case admission.PoolRow:
			c.notePaced(r, &a.n.pool(r.Name).policy)
		}
	}
	a.image = a.core.Snapshot()
	a.rows = slices.AppendSeq(a.rows[:0], a.image.Rows())
	policy, _, _ := a.core.Policy()
	for _, row := range a.rows {
		switch r := row.(type) {
		case admission.TenantRow:
			c.resident[inPool{r.Pool, r.ID}] = before[r.Num]
		case admission.PoolRow:
			for _, l := range r.Lanes {
				c.yielding[inPool{r.Name, l.Name}] = l.Yielding
			}
			if now := policyOf(policy, r.Name); now != nil {
				c.notePaced(r, now)
			} else if draining := a.n.pool(r.Name); draining != nil {
				c.notePaced(r, &draining.policy)
			}
		}
	}
	return c
}

func (c choices) notePaced(r admission.PoolRow, policy *admission.PoolPolicy) {
	shared := deleteIf(policy.Buckets, func(b admission.BucketPolicy) bool { return b.Scope != admission.ScopePool })
	for i, b := range shared[:min(len(shared), len(r.Buckets))] {
		if row := r.Buckets[i]; (row.PacedUntil != 0 || row.DrainsAt != 0) && (b.Sliding || b.Calendar.Window == admission.WindowMinute) {
			c.paced[inPool{r.Name, b.Name}] = true
		}
	}
}

// unpaced is the core, or a copy that withholds no tokens. Its levels are exactly the model's.
func (a *agreement) unpaced() *admission.State {
	if len(a.n.given.paced) == 0 {
		return a.core
	}
	rows := slices.Clone(a.rows)
	for i, row := range rows {
		if r, ok := row.(admission.PoolRow); ok {
			r.Buckets = slices.Clone(r.Buckets)
			for j := range r.Buckets {
				r.Buckets[j].PacedUntil, r.Buckets[j].DrainsAt = 0, 0
			}
			rows[i] = r
		}
	}
	return a.restoredFrom(rows)
}
