package laws

import (
	"fmt"
	"math"

	"github.com/admitd/admit/admission"
)

// This file derives what a stream is owed, and by how much a correct engine may miss that.
//
// A grant to stream j uses u_j of the scarce resource and counts as a_j in the fair order. DESIGN.md bounds
// the amounts S of any two queued tenants by S_j/w_j ≤ S_i/w_i + a_i/w_i + a_j/w_j. Multiplying by
// w_j·u_j/a_j and summing over j gives, for a supply that is used up,
//
//	service_i ≥ share_i · (supply − Σ u_j) − u_i, where share_i = (w_i·u_i/a_i) / Σ (w_j·u_j/a_j).

// turns is how many times that slack is allowed: once for the bound itself, once for the lead that a tenant
// may have in another category's queue, and once for a policy edit, which may queue everybody again.
const turns = 3

// cycleLimitLoss is the part of the tokens that later work may take under protect, while entries are at a cycle limit.
const cycleLimitLoss = 0.03

// lossAtCycleLimit returns how much of a stream's tokens later work may take.
func (w *world) lossAtCycleLimit(s *stream) float64 {
	if s.mode != due || w.bucket() == nil || !w.pool.Fairness.Protect || w.lane(s.lane).TenantCycleLimit == 0 {
		return 0
	}
	return cycleLimitLoss * w.supply(s.lane)
}

// chargesCost reports whether the scarce resource is a bucket that charges by cost or meter.
func (w *world) chargesCost() bool { return w.bucket() != nil && !w.bucket().PerPermit }

// tokens returns what one request takes from the scarce bucket.
func (w *world) tokens(s *stream) int64 {
	switch b := w.bucket(); {
	case b.PerPermit:
		return 1
	case b.Meter != "":
		return s.costs[b.Meter]
	}
	return s.cost
}

// use returns how much of the scarce resource one request takes.
func (w *world) use(s *stream) float64 {
	if w.bucket() == nil {
		return s.work.Seconds()
	}
	return float64(w.tokens(s))
}

// rate returns how much of the scarce resource a lane can use in a second.
func (w *world) rate(lane string) float64 {
	if w.bucket() == nil {
		return float64(slots - w.lane(lane).LeaveSlots)
	}
	return refill
}

// supply returns how much of the scarce resource a lane can use after the warm-up.
func (w *world) supply(lane string) float64 {
	if !w.slides() {
		return w.rate(lane) * measured.Seconds()
	}
	// A sliding bucket does not make up for tokens that stayed unused. Those are the lane's reserve, and those
	// that a request waits with. What it waits for and the request itself fill the bucket within two periods.
	usable, largest := float64(capacity-w.lane(lane).LeaveTokens[scarce]), 1.0
	for _, s := range w.streams {
		if s.queued() {
			largest = max(largest, w.use(s))
		}
	}
	return max(usable-largest+1, usable/2) * float64(measured/w.bucket().Period)
}

// slides reports whether the scarce resource is a sliding bucket.
func (w *world) slides() bool { return w.bucket() != nil && w.bucket().Sliding }

// stock is how far the resource granted in an interval can be from its supply: a bucket is full at one
// end and empty at the other, or each slot has just started the longest work.
func (w *world) stock() float64 {
	if w.bucket() == nil {
		return slots * 2
	}
	return capacity
}

// batchSize returns the most requests that one grant to a stream can cover.
func (w *world) batchSize(s *stream) float64 {
	if s.mode != due {
		return 1
	}
	return float64(max(1, w.lane(s.lane).Batch.Size))
}

// exchange returns the least and the most u/a of a stream. They differ because a batch may not be full.
func (w *world) exchange(s *stream) (least, most float64) {
	least = w.use(s)
	switch w.pool.Fairness.Unit {
	case admission.UnitCost:
		least /= float64(s.cost)
		if !w.chargesCost() {
			return least / w.batchSize(s), least
		}
		return least, least
	case admission.UnitTime:
		least /= s.work.Seconds()
	}
	if w.chargesCost() {
		return least, least * w.batchSize(s)
	}
	return least, least
}

// share returns the least fraction of the supply that a queued stream is owed among its rivals, which
// include it. protect divides tokens whatever the unit, so each rival counts by the rule that favours it.
// It lets a call that does not wait catch up with the tenant that has taken most for its weight.
func (w *world) share(s *stream, rivals []*stream) float64 {
	own, _ := w.exchange(s)
	protected, heaviest := w.pool.Fairness.Protect && w.bucket() != nil, own
	for _, rival := range rivals {
		_, most := w.exchange(rival)
		heaviest = max(heaviest, most)
	}
	total := 0.0
	for _, rival := range rivals {
		_, most := w.exchange(rival)
		switch {
		case rival == s:
			most = own
		case protected && rival.queued():
			most = max(most, own)
		case protected:
			most = heaviest
		}
		total += max(float64(w.weight(rival.tenant))*most/own, float64(w.weight(s.tenant))*w.takenAtCycleLimit(s, rival))
	}
	return float64(w.weight(s.tenant)) / total
}

// takenAtCycleLimit returns how many tokens a rival may take for each token of a stream, because a poll's cycle limit
// holds the stream and protect lets the rival pass it: one job for each poll.
func (w *world) takenAtCycleLimit(s, rival *stream) float64 {
	if rival.mode != due || w.lossAtCycleLimit(s) == 0 {
		return 0
	}
	return w.use(rival) / (float64(w.lane(s.lane).TenantCycleLimit) * w.use(s))
}

// slack returns how far a stream with this share may be from it.
func (w *world) slack(s *stream, share float64) float64 {
	round := 0.0
	for _, rival := range w.streams {
		round += w.use(rival) * w.batchSize(rival)
	}
	slack := turns*(share*round+w.use(s)*w.batchSize(s)) + share*w.stock()
	switch {
	case w.bucket() == nil && w.pool.Fairness.Unit == admission.UnitTime:
		slack += w.stock() // the slot time that is not settled yet
	case w.bucket() != nil && w.pool.Fairness.Protect:
		slack += capacity / 2 // the most that a tenant can lag
		if w.lane(s.lane).TenantCycleLimit > 0 {
			slack += cycleLimitLoss * w.supply(s.lane)
		}
	}
	return slack
}

// compare checks that each stream received as much in a second run as in the first, less the fraction
// mayLose of the supply. Either run may be off by the slack.
//
// Calls that do not wait have no share, and what they get depends on the instant at which they come. If
// there are any, only the total is compared, and queued work is held to its share. The same goes for waiters
// that may take protect's reserve between two polls.
func (w *world) compare(streams []*stream, first, second service, mayLose float64) error {
	exact := !w.anyStream(func(s *stream) bool { return !s.queued() }) && !w.waitersLag(streams)
	allowed := mayLose * w.supply(streams[0].lane)
	var before, after, largest float64
	for _, s := range streams {
		before, after, largest = before+first[s.name], after+second[s.name], max(largest, w.use(s))
		owed := first[s.name]
		if !exact {
			owed = min(owed, w.share(s, streams)*w.supply(s.lane))
		}
		slack := 2*w.slack(s, owed/w.supply(s.lane)) + allowed
		if s.queued() && second[s.name] < owed-slack {
			return fmt.Errorf("%s got %.0f instead of %.0f, which is more than %.0f less", s.name, second[s.name], owed, math.Ceil(slack))
		}
	}
	if slack := 2*(w.stock()+largest) + allowed; after < before-slack {
		return fmt.Errorf("the streams got %.0f in all instead of %.0f, which is more than %.0f less", after, before, math.Ceil(slack))
	}
	return nil
}

// waitersLag reports whether protect is on, and the fair order gives some waiters fewer tokens for their weight than
// some due entries. They are then owed their turns, and may also catch up in tokens.
func (w *world) waitersLag(streams []*stream) bool {
	if !w.pool.Fairness.Protect || w.bucket() == nil {
		return false
	}
	for _, waiters := range streams {
		for _, entries := range streams {
			least, _ := w.exchange(waiters)
			if _, most := w.exchange(entries); waiters.mode == wait && entries.mode == due && least < most {
				return true
			}
		}
	}
	return false
}
