package history

import (
	"time"

	"github.com/admitd/admit/admission"
)

func (g *Generator) schedule() *admission.Schedule {
	op := &admission.Schedule{Pool: g.pool()}
	op.Jobs = list(g, "entries", 1, pick(g, "most entries", 3, 6), func() admission.JobSpec { return g.entrySpec(op.Pool) })
	if g.oneIn(3, "of one tenant") { // so that batches fill
		for i := range op.Jobs {
			op.Jobs[i].Tenant, op.Jobs[i].Category = op.Jobs[0].Tenant, op.Jobs[0].Category
		}
	}
	if g.Uses(ScheduleOptions) && !g.oneIn(3, "no options") {
		return g.withOptions(op)
	}
	return op
}

// withOptions adds a request ID, dedupe and rerun to a Schedule, or returns an earlier one as a
// retry. It favours claimed keys, where the options matter.
func (g *Generator) withOptions(op *admission.Schedule) *admission.Schedule {
	earlier := where(g.sent, func(op admission.Op) bool { _, ok := op.(*admission.Schedule); return ok })
	if len(earlier) > 0 && g.oneIn(4, "retry") {
		return pick(g, "earlier", earlier...).(*admission.Schedule)
	}
	claimed := where(g.claims, func(c admission.Claim) bool { return g.live(c.Permit.Token) })
	if len(claimed) > 0 && !g.oneIn(3, "any key") {
		c := pick(g, "claim", claimed...)
		op.Pool, op.Jobs[0].Tenant, op.Jobs[0].Key = c.Permit.Pool, c.Permit.Tenant, c.Key
	}
	op.RequestID = rarely(g, 2, "request_id", "r1", "r2", "r3", "id0", markedID)
	for i := range op.Jobs {
		if e := &op.Jobs[i]; e.Every == 0 && e.Cadence == "" {
			option := pick(g, "option", "", "rerun", "dedupe", "no rerun")
			e.Dedupe, e.Rerun, e.NoRerun = option == "dedupe", option == "rerun", option == "no rerun"
		}
	}
	return op
}

func (g *Generator) entrySpec(pool string) admission.JobSpec {
	spec := admission.JobSpec{
		Tenant: g.tenant(), Key: pick(g, "key", entryKeys...), Category: g.category(pool), Route: rarely(g, 2, "route", "r", "s"),
		Group: rarely(g, 2, "group", Groups...), MaxAttempts: pick[int32](g, "max_attempts", 0, 0, 1, 1, 2),
	}
	spec.Relative = g.oneIn(2, "relative")
	if spec.Relative {
		spec.DueIn = rarely(g, 2, "due_in", 400*time.Millisecond, time.Second, 2*time.Second, 10*time.Second)
	} else {
		const second = admission.Wall(time.Second)
		spec.DueAt = pick(g, "from", g.wall, g.wall/second*second) + second*pick[admission.Wall](g, "due_at", 0, 0, 0, -1, -2, -60, 1, 1, 5, 30)
	}
	switch pick(g, "recurs", "", "", "", "", "every", "every", "cadence") {
	case "every":
		spec.Every = pick(g, "every", time.Second, 3*time.Second, time.Second, 3*time.Second, time.Minute)
	case "cadence":
		spec.Cadence = pick(g, "cadence", "c", "c", "c", "d")
	default:
		if g.sometimes(Terms, 5, "deadline_at") {
			spec.DeadlineAt = g.wall.Add(pick(g, "deadline", 5*time.Second, time.Minute, time.Second, 0))
		} else if g.sometimes(Terms, 4, "deadline_in") {
			spec.DeadlineIn = pick(g, "deadline", 5*time.Second, time.Minute, time.Millisecond)
		}
	}
	if g.sometimes(Terms, 2, "has a cost") {
		spec.Cost = pick[int64](g, "cost", 2, 1, 3, 5, 0)
		if g.sometimes(Meters, 2, "has costs") {
			spec.Costs = g.costs(pool)
		}
	}
	spec.MaxHold, spec.CatchUpLatest = g.maxHold(), spec.Every > 0 && g.sometimes(Holds, 2, "catch_up")
	return g.withKeys(spec)
}

// withKeys gives most jobs the locks and keys that Acquires use, mostly in the same tenant. It needs EntryKeys.
func (g *Generator) withKeys(spec admission.JobSpec) admission.JobSpec {
	if !g.Uses(EntryKeys) || g.oneIn(4, "no keys") {
		return spec
	}
	spec.LockKey = pick(g, "lock_key", "l", "l", "", "m")
	if g.sometimes(Keys, 2, "has keys") {
		spec.Keys = g.keys()
	}
	spec.Ordered = spec.LockKey != "" && spec.Every == 0 && spec.Cadence == "" && g.oneIn(3, "ordered")
	spec.Tenant = pick(g, "tenant", "a", "a", "a", spec.Tenant)
	return spec
}

func (g *Generator) nextDue() *admission.NextDue {
	op := &admission.NextDue{
		Pool: g.pool(), MaxItems: pick(g, "max_items", 1, 2, 3, 5, 10, 10), TTL: g.ttl(), Nonce: g.nonce(), RequestID: g.requestID(),
		WorkerID: pick(g, "worker", "", "w"), Batch: g.oneIn(2, "batch"), Tenant: rarely(g, 5, "one tenant", Tenants...),
	}
	if g.oneIn(4, "one lane") {
		op.Lanes = []string{g.lane(op.Pool)}
	}
	if g.oneIn(4, "lane limit") {
		op.LaneLimits = map[string]int64{g.lane(op.Pool): g.number("lane limit", 0, 2)}
	}
	op.MaxHold, op.Categories = g.maxHold(), g.kinds()
	if pick(g, "of a node", false, true, true) {
		op.Node = g.node("n1", "n1", "n2")
	}
	return op
}

// poll draws a NextDue that is restricted by little besides its tenant, lane or node, so that it often creates a poll
// lease (see reserve.Lease).
func (g *Generator) poll() *admission.NextDue {
	op := &admission.NextDue{Pool: g.pool(), MaxItems: pick(g, "max_items", 1, 3), TTL: g.ttl(), Nonce: g.nonce(), Batch: true}
	switch pick(g, "filter", "", "", "tenant", "lane", "", "node", "tenant", "lane") {
	case "node":
		op.Node = g.node("n1")
	case "tenant":
		op.Tenant = g.tenant()
	case "lane":
		op.Lanes = []string{g.lane(op.Pool)}
	}
	op.Categories = g.kinds()
	return op
}

// kinds draws the categories of a poll.
func (g *Generator) kinds() []string {
	if !g.sometimes(Kinds, 2, "some categories") {
		return nil
	}
	return pick(g, "categories", categories[:1], categories[1:2], categories[2:], categories[:2])
}

// backlog draws jobs of one tenant that are due at once. With Terms their costs differ, so that some fit a bucket
// while others must wait.
func (g *Generator) backlog() *admission.Schedule {
	pool, tenant := g.pool(), g.tenant()
	return &admission.Schedule{Pool: pool, Jobs: list(g, "entries", 2, 5, func() admission.JobSpec {
		spec := admission.JobSpec{
			Tenant: tenant, Key: pick(g, "key", entryKeys...), Category: g.category(pool), Route: rarely(g, 3, "route", "r", "s"), Relative: true,
		}
		if g.Uses(Terms) {
			spec.Cost = pick[int64](g, "cost", 1, 2, 3, 4)
			if g.sometimes(Meters, 2, "has costs") {
				spec.Costs = g.costs(pool)
			}
		}
		return g.withKeys(spec)
	})}
}

// purge draws a selection of dead letters, mostly in a pool that has some.
func (g *Generator) purge() *admission.PurgeDead {
	op := &admission.PurgeDead{Pool: g.pool(), Limit: pick(g, "limit", 1, 1, 2, admission.MaxRedrive), Filter: admission.DeadFilter{
		Tenant: rarely(g, 4, "tenant", Tenants...), KeyPrefix: rarely(g, 4, "prefix", "k", "k", "k1"),
		Outcome: rarely(g, 4, "outcome", admission.OutcomeFailed, admission.OutcomeDead, admission.OutcomeExpired, admission.OutcomeDeadlineExceeded,
			admission.OutcomeNeverGrantable),
	}}
	if pools := g.poolsWhere(func(h admission.PoolHealth) bool { return h.Dead > 0 }); len(pools) > 0 && !g.oneIn(6, "any pool") {
		op.Pool = pick(g, "pool", pools...)
	}
	if g.sometimes(Holds, 5, "by failure code") {
		op.Filter.FailureCode = pick(g, "failure_code", "Timeout", admission.FailureMaxHold, admission.FailureRevoked)
	}
	if g.oneIn(6, "one lane") {
		op.Filter.Lane = g.lane(op.Pool)
	}
	if g.s.FeatureLevel() >= admission.Level11 {
		op.Filter.Group = rarely(g, 5, "group", Groups...)
	}
	if len(g.cursors) > 0 && g.oneIn(2, "continues") {
		op.From = recent(g, "cursor", 3, g.cursors)
	}
	return op
}

func (g *Generator) cancelEntries() *admission.CancelEntries {
	return &admission.CancelEntries{
		Pool: g.pool(), Tenant: pick(g, "tenant", "", "a", "b"), Category: pick(g, "category", "", "", categories[0]),
		Group: pick(g, "group", "", "", Groups[0]), KeyPrefix: pick(g, "key_prefix", "", "k", "k1"), From: admission.CancelCursor{Heads: g.oneIn(2, "heads")},
	}
}

// runNow draws a RunNow, mostly of a job that was claimed before, and so may now wait for its next run.
func (g *Generator) runNow() *admission.RunNow {
	switch {
	case g.oneIn(3, "by filter"):
		f := g.cancelEntries()
		return &admission.RunNow{Pool: f.Pool, Tenant: f.Tenant, Category: f.Category, Group: f.Group, KeyPrefix: f.KeyPrefix}
	case len(g.claims) > 0 && !g.oneIn(3, "any key"):
		c := recent(g, "claim", 4, g.claims)
		return &admission.RunNow{Pool: c.Permit.Pool, Tenant: c.Permit.Tenant, Key: c.Key}
	}
	return &admission.RunNow{Pool: g.pool(), Tenant: g.tenant(), Key: pick(g, "key", entryKeys...)}
}
