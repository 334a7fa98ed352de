package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// A waiter that lacks a POOL bucket of its category reserves only that bucket: work that does
// not need it passes. Like the reservation of the whole pool, this follows from who waits.

// queueHead is the first waiter of one source in one track.
type queueHead struct {
	position
	class classKind
	// lacks are the category buckets that it reserves. blocked says that it lacks one, or
	// needs one that is reserved before it.
	lacks   limit.Mask
	blocked bool
}

// heads returns the first waiters of all tracks that lack at most tokens, in fair order.
func (p *pool) heads(now Instant) (all []queueHead) {
	if p.waiting == 0 {
		return nil
	}
	for _, l := range p.lanes {
		for k := range classCount {
			from := len(all)
			for _, tr := range l.tracks {
				for src := fromWaiters; src <= fromRateWaiters && !l.yielding; src++ {
					if at, ok := tr.classes[k].Front(src); ok && (src == fromRateWaiters || l.slotFor(k)) {
						all = append(all, queueHead{position: at, class: k})
					}
				}
			}
			slices.SortFunc(all[from:], func(a, b queueHead) int { return a.Compare(b.position) })
		}
	}
	var reserved limit.Mask
	for i := range all {
		h := &all[i]
		h.lacks = shortageAt(h.position, now) & p.buckets.Selective()
		h.blocked = h.lacks != 0 || p.buckets.SelectiveFor(usageAt(h.position))&reserved != 0
		reserved |= h.lacks
	}
	return all
}

func (p *pool) hasTracks() bool { return len(p.tracks) > len(p.lanes) }

// firstHead returns the first of the selected heads that no category bucket blocks.
func (p *pool) firstHead(now Instant, selected func(*queueHead) bool) (position, bool) {
	for _, h := range p.heads(now) {
		if !h.blocked && selected(&h) {
			return h.position, true
		}
	}
	return position{}, false
}

// categoryTokensAt returns when the first reservation of a category bucket ends.
func (p *pool) categoryTokensAt(now Instant) Instant {
	at := logtime.Never
	if p.buckets.Selective() == 0 {
		return at
	}
	for _, h := range p.heads(now) {
		at = min(at, h.Flow.lane.firstTokensAt(h.Flow, usageAt(h.position), h.lacks, now))
	}
	return at
}

// reservers returns the waiters that reserve a category bucket which the demand needs, and
// that go before it.
func (f *flow) reservers(n *need, now Instant) []queueHead {
	p := f.lane.pool
	needs := p.buckets.SelectiveFor(&n.Usage)
	return slices.DeleteFunc(p.heads(now), func(h queueHead) bool {
		return h.lacks&needs == 0 || !f.goesAfter(*n, h.position) || n.noWait && f.overtakes(h.position, h.lacks&needs, now)
	})
}

// reservedBefore returns the category buckets that waiters before a position reserve.
func (p *pool) reservedBefore(at position, now Instant) (reserved limit.Mask) {
	for _, h := range p.heads(now) {
		if positionAfter(at, h.position) {
			reserved |= h.lacks
		}
	}
	return reserved
}

// entryGate keeps later entries from taking the tokens that an earlier one lacks. Entries
// reserve nothing against Acquires, because a poll that waits is not in the log.
type entryGate struct {
	// held are the category buckets that an entry lacks.
	held limit.Mask
	// closed says that an entry with costs lacks a bucket that all need.
	closed bool
}

// passesOver reports whether the due work at a position is blocked by a category bucket.
func (g *entryGate) passesOver(at position, u *limit.Usage, short limit.Mask, now Instant) bool {
	p := at.Flow.lane.pool
	if p.buckets.Selective() == 0 {
		return false
	}
	blocked := g.reserved(at, u, now) || short&p.buckets.Selective() != 0
	g.held |= short & p.buckets.Selective()
	return blocked
}

// reserved reports whether a category bucket that the usage needs is reserved before a position.
func (g *entryGate) reserved(at position, u *limit.Usage, now Instant) bool {
	p := at.Flow.lane.pool
	return p.buckets.Selective() != 0 && p.buckets.SelectiveFor(u)&(g.held|p.reservedBefore(at, now)) != 0
}

// lacksCommon notes an entry that lacks a bucket which all need. One without costs need not
// close the gate: no later entry takes less.
func (g *entryGate) lacksCommon(u *limit.Usage) { g.closed = g.closed || u.Cost > 1 || u.Costs != "" }
