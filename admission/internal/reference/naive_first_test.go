package reference

import (
	"slices"

	"github.com/admitd/admit/admission"
)

// naiveFirst is the first work of a fair order. Only such work is granted, or has its cost set aside.
type naiveFirst struct {
	naiveTurn
	want naiveWant
	// polled says that a call would take it. lease is that of the calls that wait for it.
	polled bool
	lease  naivePollLease

	// stuck are the POOL buckets that refuse it and do not accumulate, lacks the others that refuse it.
	stuck, lacks []string
	noSlot       bool
	misfit       bool // it is to be parked
	// keeps are the POOL buckets in which its cost is set aside, and slots how many slots are.
	keeps []string
	slots int64
}

func (f *naiveFirst) ready() bool { return len(f.stuck)+len(f.lacks) == 0 && !f.noSlot && !f.misfit }

// starves reports whether it waits for a bucket that it keeps from some other work.
func (f *naiveFirst) starves(p *naivePool, other naiveWant) bool {
	return slices.ContainsFunc(f.lacks, func(name string) bool {
		return slices.Contains(f.keeps, name) && other.takes(p.policy.Buckets[p.bucketNamed(name)])
	})
}

// firsts are, in fair order, the first waiters of each track and class, the first entries that each call
// would take, the first under the lane's lease, and the first four under their tenants'. takes says whether a call would take a demand's.
func (n *naive) firsts(p *naivePool, calls []*naiveCall, takes func(*naiveCall, *naiveDemand) bool) (all []naiveFirst) {
	type line struct {
		order  *naiveOrder
		source int
		call   *naiveCall
	}
	var seen []line
	pinned := map[*naiveOrder]int{}
	leads := func(turn naiveTurn, call *naiveCall) bool {
		own := line{p.order(turn.d, turn.class), turn.source, call}
		led := slices.Contains(seen, own)
		seen = append(seen, own)
		return !led
	}
	for _, turn := range p.seated() {
		d, l := turn.d, p.lane(turn.d.lane)
		f := naiveFirst{naiveTurn: turn, want: n.firstWant(p, d, turn.source)}
		counts, ownLease := turn.source != dueSource, false
		if !counts {
			f.lease = p.leaseOf(d, n.t)
			present := false // a call for all tenants stands for the lane's lease
			for _, call := range calls {
				f.polled = takes(call, d) && leads(turn, call) || f.polled
				present = present || call.op.Tenant == "" && takes(call, &naiveDemand{tenant: &naiveTenant{}, lane: d.lane})
			}
			counts = l.lease.until > n.t && !present
			if order := p.order(d, turn.class); d.lease.until != 0 {
				pinned[order]++
				ownLease = pinned[order] <= 4
			}
		}
		if (counts && leads(turn, nil) || f.polled || ownLease) && !l.yielding {
			all = append(all, f)
		}
	}
	return all
}

// firstWant is what a source wants first; one item if that has just ended.
func (n *naive) firstWant(p *naivePool, d *naiveDemand, source int) naiveWant {
	if source == dueSource {
		return p.nextItem(d)
	}
	if queue := n.queue(d, source); len(queue) > 0 {
		return wantOf(queue[0].op)
	}
	return d.oneItem()
}

// examine finds what blocks a first work behind the work ahead, and what it keeps from the work behind.
// It keeps its narrow buckets first, then a slot, and only then the buckets that all work needs.
func (n *naive) examine(p *naivePool, f *naiveFirst, ahead []naiveFirst) {
	draws := p.draws(f.d, f.want, n.t, admission.ScopePool)
	lacksNarrow := false
	for _, b := range draws {
		switch {
		case b.gives(n.poolAside(p, f.naiveTurn, ahead, b, false)):
		case b.accumulates() || b.gives(b.leave):
			f.lacks, lacksNarrow = append(f.lacks, b.policy.Name), lacksNarrow || narrow(b.policy)
		default:
			f.stuck, f.misfit = append(f.stuck, b.policy.Name), f.misfit || b.parks(f.source)
		}
	}
	if f.want.keys != "" {
		f.misfit = n.parkingOf(n.queue(f.d, f.source)[0]).until != 0
	}
	f.noSlot = f.source != rateSource && !n.slotFor(p, f.naiveTurn, ahead)
	if len(f.stuck) > 0 || f.misfit {
		return
	}
	if lacksNarrow || f.noSlot {
		draws = deleteIf(draws, func(b naiveDraw) bool { return !narrow(b.policy) })
	}
	if lacksNarrow {
		draws = n.neededNow(p, f.d, draws)
	} else {
		f.slots = f.lease.slots
	}
	for _, b := range draws {
		f.keeps = append(f.keeps, b.policy.Name)
	}
}

// neededNow leaves out the buckets that could refill from empty before the slowest one has its tokens.
func (n *naive) neededNow(p *naivePool, d *naiveDemand, draws []naiveDraw) []naiveDraw {
	slowest := n.t
	for _, b := range draws {
		slowest = max(slowest, b.readyAt(n.stays(p, d, b)))
	}
	return deleteIf(draws, func(b naiveDraw) bool {
		empty := b
		empty.naiveBucket = &naiveBucket{missing: rat(max(b.used(b.terms, n.t), b.terms.capacity) - b.lent), lent: b.lent, at: n.t}
		if b.terms.sliding {
			empty.spent = slices.Clone(b.spent)
			empty.missing = b.missing
			empty.spend(n.t, max(b.terms.capacity-b.lent-b.inSpan(b.terms, n.t), 0))
		}
		return b.accumulates() && max(empty.readyAt(n.stays(p, d, b)), b.readyAt(n.stays(p, d, b))) < slowest
	})
}

// survey examines the first works outside a dispatch. A call, if there is one, counts as if it had room. One
// that only looks has nothing set aside for it.
func (n *naive) survey(p *naivePool, call *naiveCall, looks bool) (all []naiveFirst) {
	var calls []*naiveCall
	if call != nil {
		calls = append(calls, call)
	}
	takes := func(c *naiveCall, d *naiveDemand) bool { return c.asks(d) && c.requests(d.lane) && !n.nodeFull(c, d) }
	var ahead []naiveFirst
	for _, f := range n.firsts(p, calls, takes) {
		if n.classOf(p, f.d, f.source) == noClass || f.d.tenant.changed && n.isBehind(p, f.d, f.source) {
			continue // this log entry has just ended or held it
		}
		n.examine(p, &f, ahead)
		if all = append(all, f); !looks || !f.polled || f.lease.until != 0 {
			ahead = append(ahead, f)
		}
	}
	return all
}
