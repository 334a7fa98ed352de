package simulate

import (
	"cmp"
	"slices"
	"time"
)

// outcome is a tenant's totals in a replay.
type outcome struct {
	requests int64
	Result
}

func (t *tenant) outcome() outcome {
	o := outcome{requests: t.requests()}
	var waits durations
	for _, s := range t.sources {
		o.Granted += s.started
		waits = append(waits, s.waits...)
	}
	for _, r := range t.refusals {
		o.Refused += r.N
	}
	o.waitP99 = waits.quantile(0.99)
	o.WaitP99 = shortSpan(o.waitP99)
	return o
}

// sortHardestHit orders a pool's tenants by refusals, then by waits, then by how near they came to a limit.
func (l *ledger) sortHardestHit(tenants []*tenant) {
	outcomes := make([]outcome, len(l.list))
	for _, t := range tenants {
		outcomes[t.num] = t.outcome()
	}
	slices.SortFunc(tenants, func(a, b *tenant) int {
		x, y := &outcomes[a.num], &outcomes[b.num]
		return cmp.Or(cmp.Compare(y.Refused, x.Refused), cmp.Compare(y.waitP99, x.waitP99),
			cmp.Compare(b.peak.ratio(), a.peak.ratio()), cmp.Compare(y.requests, x.requests), cmp.Compare(a.id, b.id))
	})
}

// outcomes returns the outcome of every tenant that sent a request.
func (r *run) outcomes() map[poolTenant]outcome {
	all := map[poolTenant]outcome{}
	for _, l := range r.ledgers {
		for _, t := range l.list {
			if t.requests() > 0 {
				all[poolTenant{l.name, t.id}] = t.outcome()
			}
		}
	}
	return all
}

// CompareWith adds a Comparison to a replay's report. baseline is a replay of the same traffic under another policy.
// The comparison lists up to top tenants that are better off, and as many that are worse off.
func (r *Report) CompareWith(baseline *Report, top int) {
	c := &Comparison{Baseline: baseline.Replay.Policy, Losers: []Change{}, Gainers: []Change{}}
	for id, after := range r.outcomes {
		change := Change{id.pool, id.tenant, after.requests, baseline.outcomes[id].Result, after.Result}
		switch grants, wait := change.gain(); {
		case grants > 0 || (grants == 0 && wait > 0):
			c.Gainers = append(c.Gainers, change)
		case grants < 0 || wait < 0:
			c.Losers = append(c.Losers, change)
		default:
			c.Unchanged++
		}
	}
	c.Gain, c.Lose = len(c.Gainers), len(c.Losers)
	c.Gainers, c.Losers = largest(c.Gainers, 1, top), largest(c.Losers, -1, top)
	r.Replay.Comparison = c
	for _, note := range baseline.Replay.Notes {
		if notes := r.Replay.Notes; !slices.Contains(notes, note) {
			r.Replay.Notes = slices.Insert(notes, len(notes)-1, c.Baseline+": "+note)
		}
	}
	r.showDoubts()
}

// gain returns how many more requests are granted, and how much shorter the p99 wait is. The wait is truncated to
// a multiple of 2*tickInterval (10 ms), so a smaller difference counts as zero.
func (c *Change) gain() (grants int64, wait time.Duration) {
	return c.After.Granted - c.Before.Granted, (c.Before.waitP99 - c.After.waitP99).Truncate(2 * tickInterval)
}

// largest returns the top gains, or with a sign of -1 the top losses.
func largest(changes []Change, sign, top int) []Change {
	slices.SortFunc(changes, func(a, b Change) int {
		aGrants, aWait := a.gain()
		bGrants, bWait := b.gain()
		return cmp.Or(sign*cmp.Compare(bGrants, aGrants), sign*cmp.Compare(bWait, aWait), cmp.Compare(a.Pool, b.Pool), cmp.Compare(a.Tenant, b.Tenant))
	})
	return changes[:min(len(changes), max(top, 0))]
}
