package admission

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file finds the tenants that starve, for the noisy-neighbor alert.
//
// A tenant starves if it has work that its own limits allow, gets nothing, and other tenants have what it waits for. A
// long wait alone does not show that: 2,000 tenants that take turns at one job a second each wait half an hour. So a
// wait counts only since its fair queue last moved, or in full if that queue gets a mere trickle; see flow.passedOver.

// WorkerQueue is what a worker can choose: a lane, and one of worker_categories or "" for the lane's other jobs.
type WorkerQueue struct{ Lane, Category string }

func (tr *track) workerQueue() WorkerQueue { return WorkerQueue{tr.lane.name, tr.workerCategory()} }

// Starvation is an unfair wait in one fair queue.
type Starvation struct {
	Queue WorkerQueue
	// Waited is how long the tenant has had work that its own limits allow, but no grant and no slot.
	Waited time.Duration
	Needs  WorkerNeed
	// Rivals are the queues that got the grants, or for BusyWorker those that have running jobs.
	Rivals []WorkerQueue
}

// WorkerNeed is the worker without which a wait is only a lack of workers. The engine does not know the workers.
type WorkerNeed uint8

const (
	// NoWorker means that the wait is unfair in any case.
	NoWorker WorkerNeed = iota
	// AnyWorker is one that polls for the queue.
	AnyWorker
	// SharedWorker is one that polls for the queue and for a rival.
	SharedWorker
	// BusyWorker is one that serves the queue and a rival, and is too busy to poll.
	BusyWorker
)

// Starved returns the names of a pool's lanes, and its unfair waits. Its cost does not depend on the number of tenants
// or jobs.
func (s *State) Starved(at Instant, w Wall, pool string) (lanes []string, waits []Starvation) {
	p := s.pools.byName(pool)
	if p == nil {
		return nil, nil
	}
	v, running := s.shedView(p, at, w), p.runningQueues()
	for _, l := range p.lanes {
		lanes = append(lanes, l.name)
		for k := range classCount {
			var others *lastGrants
			for _, tr := range l.busy {
				if f := tr.classes[k].unserved.first; f != nil {
					if others == nil {
						others = l.servedElsewhere(k)
					}
					waits = append(waits, v.starved(f, k, others, running)...)
				}
			}
		}
	}
	return lanes, waits
}

// starved returns the ways in which the longest wait of a fair queue is unfair.
func (v *shedView) starved(f *flow, k classKind, others *lastGrants, running []WorkerQueue) (waits []Starvation) {
	stalled := max(f.unserved.since, f.class(k).movedAt)
	since := stalled
	if f.passedOver() {
		since = f.unserved.since
	}
	served, takes := others.after(since)
	if f.track.lacksBucketOutside(takes, v.at) {
		return nil
	}
	add := func(since Instant, needs WorkerNeed, rivals []WorkerQueue) {
		waits = append(waits, Starvation{f.track.workerQueue(), v.at.Sub(since), needs, rivals})
	}
	needs := AnyWorker
	switch v.sharedHold(f, k) {
	case PoolCap, ReclaimWait: // if nothing is granted, other tenants keep every slot
		add(max(stalled, v.pool.grantedAt), NoWorker, nil)
	case ReasonNone:
		needs = SharedWorker
		add(stalled, BusyWorker, running)
	case LaneYield, PoolRate, FairShare:
	default:
		return nil
	}
	if f.row.sources[fromWaiters].state.queued() || f.row.sources[fromRateWaiters].state.queued() {
		needs = NoWorker
	}
	if len(served) > 0 {
		add(since, needs, served)
	}
	return waits
}

// runningQueues returns the queues that have running jobs.
func (p *pool) runningQueues() (queues []WorkerQueue) {
	for _, tr := range p.tracks {
		if tr.running > 0 {
			queues = append(queues, tr.workerQueue())
		}
	}
	return slices.Compact(queues)
}

// sharedHold returns the limit of the pool that holds a flow's queued work, or ReasonNone.
func (v *shedView) sharedHold(f *flow, k classKind) Reason {
	reasons := v.reasonsOf(f.track)
	if f.row.totals.slot {
		return reasons.slot[k]
	}
	return reasons.tokens[k]
}

// lastGrants lists fair queues by their last grant, latest first. takes[i] has the POOL buckets of the first i.
type lastGrants struct {
	at     []Instant
	queues []WorkerQueue
	takes  []limit.Mask
}

// servedElsewhere lists the pool's fair queues outside the lane's class k.
func (l *lane) servedElsewhere(k classKind) *lastGrants {
	type grant struct {
		at Instant
		to *track
	}
	var all []grant
	for _, tr := range l.pool.tracks {
		for other := range classCount {
			if at := tr.classes[other].grantedAt; at != 0 && (tr.lane != l || other != k) {
				all = append(all, grant{at, tr})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b grant) int { return cmp.Compare(b.at, a.at) })
	list := &lastGrants{takes: []limit.Mask{{}}}
	for i, g := range all {
		list.at, list.queues = append(list.at, g.at), append(list.queues, g.to.workerQueue())
		list.takes = append(list.takes, list.takes[i].Or(g.to.takes))
	}
	return list
}

// after returns the queues and POOL buckets of the work that was granted after a time.
func (list *lastGrants) after(since Instant) ([]WorkerQueue, limit.Mask) {
	n, _ := slices.BinarySearchFunc(list.at, since, func(at, since Instant) int { return cmp.Compare(since, at) })
	return list.queues[:n], list.takes[n]
}
