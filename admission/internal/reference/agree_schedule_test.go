package reference

import "github.com/admitd/admit/admission"

// withOptions adds request IDs, dedupe and rerun to a Schedule, or returns a retry of an
// earlier one. It favours claimed keys, where the options matter.
func (g *generator) withOptions(op *admission.Schedule) *admission.Schedule {
	if g.model == nil || g.model.level < admission.Level2 || g.chance(3, "no options") {
		return op
	}
	var earlier []*admission.Schedule
	for _, asked := range g.asked {
		if s, ok := asked.(*admission.Schedule); ok {
			earlier = append(earlier, s)
		}
	}
	if len(earlier) > 0 && g.chance(4, "retry") {
		return pick(g, "earlier schedule", earlier...)
	}
	for _, p := range g.model.permits {
		if p.entry != nil && g.chance(2, "claimed key") {
			op.Pool, op.Entries[0].Tenant, op.Entries[0].Key = p.pool.policy.Name, p.tenant, p.entry.spec.Key
		}
	}
	op.RequestID = pick(g, "schedule id", "", "", "", "r1", "r2", "r3", "r4")
	for i := range op.Entries {
		if e := &op.Entries[i]; e.Every == 0 && e.Cadence == "" {
			option := pick(g, "option", "rerun", "dedupe", "")
			e.Dedupe, e.Rerun = option == "dedupe", option == "rerun"
		}
	}
	return op
}
