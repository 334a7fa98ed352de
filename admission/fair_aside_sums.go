package admission

import (
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/reserve"
)

// ownSums adds up a tenant's set-asides once, for a requeue or a walk that asks about each of its sources. Scanning
// for each would take cubic time in the tenant's categories.
//
// It answers only for the first work of a source, and only while the instant and the tenant's work, permits and
// tokens stay the same. Reads run concurrently, so each has its own. A nil *ownSums scans, and answers for any need.
type ownSums struct {
	ledgers map[ledgerKey]*reserve.Ledger
}

type ledgerKey struct {
	tenant *tenant
	// limit is the index of a TENANT bucket, or one of these constants.
	limit int
}

const (
	slotsFromOwnLane = -1 - iota
	slotsFromLowerLanes
)

// fewFlows is how many flows are scanned, which allocates nothing. It changes no result.
const fewFlows = 8

func (o *ownSums) scans(t *tenant) bool { return o == nil || len(t.flows) <= fewFlows }

// tokens is flow.ownAside.
func (o *ownSums) tokens(f *flow, n *need, b *limit.Bucket, now Instant) int64 {
	if o.scans(f.tenant) || b.Scope() == ScopeKey {
		return f.ownAside(n, b, now)
	}
	return o.summedTokens(f, n, b, now)
}

func (o *ownSums) summedTokens(f *flow, n *need, b *limit.Bucket, now Instant) int64 {
	return o.ledger(ledgerKey{f.tenant, b.Index()}, func() []reserve.SetAside {
		all := make([]reserve.SetAside, 0, len(f.tenant.flows))
		for _, other := range f.tenant.flows {
			for src := range queuedSources {
				if !other.hasHead(src) {
					continue
				}
				if u, _, ok := other.firstIn(src, false, n, b, now); ok {
					all = append(all, reserve.SetAside{Place: other.ownPlace(src), Amount: other.keptTokens(src, &u, b, now)})
				}
			}
		}
		return all
	}).Before(f.placeOf(n)).Of(b)
}

// slots is flow.capAside.
func (o *ownSums) slots(f *flow, n *need, rank int, now Instant) int64 {
	if o.scans(f.tenant) {
		return f.capAside(n, rank, now)
	}
	return o.summedSlots(f, n, rank, now)
}

func (o *ownSums) summedSlots(f *flow, n *need, rank int, now Instant) int64 {
	between := func(which int, from, to reserve.Place) int64 {
		l := o.ledger(ledgerKey{f.tenant, which}, func() (all []reserve.SetAside) {
			for _, k := range f.tenant.slotKeepers(now) {
				if k.ownLane || which == slotsFromLowerLanes {
					all = append(all, reserve.SetAside{Place: k.place(), Amount: 1})
				}
			}
			return all
		})
		return l.Before(to).Total - l.Before(from).Total
	}
	front := reserve.Place{Rank: f.lane.rank}
	sum := between(slotsFromOwnLane, front, f.placeOf(n))
	if rank < f.lane.rank {
		sum += between(slotsFromLowerLanes, reserve.Place{Rank: rank}, front)
	}
	return sum
}

// ledger builds a ledger on first use.
func (o *ownSums) ledger(key ledgerKey, asides func() []reserve.SetAside) *reserve.Ledger {
	l := o.ledgers[key]
	if l == nil {
		if l = reserve.NewLedger(asides()); o.ledgers == nil {
			o.ledgers = map[ledgerKey]*reserve.Ledger{}
		}
		o.ledgers[key] = l
	}
	return l
}

// ownPlace returns the place of a source's first work in its tenant's order.
func (f *flow) ownPlace(src source) reserve.Place {
	return reserve.Place{Rank: f.lane.rank, Arrival: f.arrival(src), Entry: src == fromEntries}
}

func (f *flow) placeOf(n *need) reserve.Place {
	return reserve.Place{Rank: f.lane.rank, Arrival: n.seq, Entry: !n.single}
}
