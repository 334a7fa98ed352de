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

// tokens is flow.ownAside for a TENANT bucket.
func (o *ownSums) tokens(f *flow, n *need, b *limit.Bucket, now Instant) int64 {
	if o.scans(f.tenant) {
		return f.ownAside(n, b, now)
	}
	return o.summedTokens(f, n, b, now)
}

func (o *ownSums) summedTokens(f *flow, n *need, b *limit.Bucket, now Instant) int64 {
	return o.ledger(ledgerKey{f.tenant, b.Index()}, func(other *flow, src source) int64 {
		if u, _, ok := other.firstIn(src, false, n, b, now); ok {
			return other.keptTokens(src, &u, b, now)
		}
		return 0
	}).Before(f.placeOf(n))
}

// slots is flow.capAside.
func (o *ownSums) slots(f *flow, n *need, rank int, now Instant) int64 {
	if o.scans(f.tenant) {
		return f.capAside(n, rank, now)
	}
	return o.summedSlots(f, n, rank, now)
}

func (o *ownSums) summedSlots(f *flow, n *need, rank int, now Instant) int64 {
	kept := func(from int) *reserve.Ledger {
		return o.ledger(ledgerKey{f.tenant, from}, func(other *flow, src source) int64 {
			if src <= fromWaiters && other.keepsSlot(src, from == slotsFromLowerLanes, o, now) {
				return 1
			}
			return 0
		})
	}
	front := reserve.Place{Rank: f.lane.rank}
	sum := kept(slotsFromOwnLane).Between(front, f.placeOf(n))
	if rank < f.lane.rank {
		sum += kept(slotsFromLowerLanes).Between(reserve.Place{Rank: rank}, front)
	}
	return sum
}

// ledger builds a ledger on first use, from the amount that each source's first work keeps.
func (o *ownSums) ledger(key ledgerKey, keeps func(*flow, source) int64) *reserve.Ledger {
	if l := o.ledgers[key]; l != nil {
		return l
	}
	var all []reserve.SetAside
	for _, f := range key.tenant.flows {
		for src := range queuedSources {
			if !f.hasHead(src) {
				continue
			}
			if amount := keeps(f, src); amount > 0 {
				all = append(all, reserve.SetAside{Place: f.placeOf(new(f.headNeed(src))), Amount: amount})
			}
		}
	}
	if o.ledgers == nil {
		o.ledgers = map[ledgerKey]*reserve.Ledger{}
	}
	o.ledgers[key] = reserve.NewLedger(all, maxAsked)
	return o.ledgers[key]
}

func (f *flow) placeOf(n *need) reserve.Place {
	return reserve.Place{Rank: f.lane.rank, Arrival: n.seq, Entry: !n.single}
}
