package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file finds each lane's oldest due jobs by what holds them, for metrics.
//
// A lane indexes only its queued flows by age (lane.oldest). An index of the held flows would cost memory for each tenant
// and time on each grant, so they are read instead, a page at a time. Each flow's heaps have its oldest jobs at the top, so no
// job is read.

// OldestDue has the ages of a lane's oldest due jobs. An age is 0 if there is no such job.
type OldestDue struct {
	Lane string
	// Held is indexed by the reason that holds the job, which is WorkerWait if none does. Of a flow's parked jobs only the oldest
	// is seen, so a younger one that is parked for another reason is missing.
	Held [WorkerWait + 1]time.Duration
	// Retrying is LaneHealth.RetryingAge. A job whose retry is due is also in Held.
	Retrying time.Duration
}

// oldestDuePage bounds the flows that one call of State.OldestDue reads, apart from the rest of the last tenant's.
const oldestDuePage = 500

// OldestDue returns the oldest due jobs of a pool's lanes, highest lane first, among one page of the tenants that have
// demand. Pass 0 as from for the first page, and then next until that is 0. The oldest job is the maximum over the pages.
func (s *State) OldestDue(at Instant, w Wall, pool string, from uint32) (lanes []OldestDue, next uint32) {
	p := s.pools.byName(pool)
	if p == nil || p.move >= MoveSealed {
		return nil, 0
	}
	v := s.shedView(p, at, w)
	lanes = make([]OldestDue, len(p.lanes))
	for i, l := range p.lanes {
		lanes[i].Lane = l.name
		_, lanes[i].Retrying = l.retrying.status(w)
		lanes[i].addDormant(l, w)
		if first, ok := l.oldest.Min(); ok { // on every page, since the index makes it free
			lanes[i].addFlow(v, first.flow)
		}
	}
	read := 0
	collection.Ascend(p.wanting, wantKey{hash: from}, func(key wantKey) bool {
		if read >= oldestDuePage {
			next = max(key.hash, from+1) // move on even if a whole page has the same hash
			return false
		}
		for _, f := range key.tenant.flows {
			read++
			lanes[f.lane.rank].addFlow(v, f)
		}
		return true
	})
	return lanes, next
}

func (o *OldestDue) add(why Reason, age time.Duration) {
	why = cmp.Or(why, WorkerWait)
	o.Held[why] = max(o.Held[why], age)
}

// addFlow adds the flow's oldest servable, paused and parked jobs.
func (o *OldestDue) addFlow(v *shedView, f *flow) {
	if !f.has(fromJobs) {
		return
	}
	shared, state := v.reasonsOf(f.track), f.row.sources[fromJobs].state
	if due, ok := f.oldestDue(); ok && !f.lingers() {
		jobs := flowTotals{held: state.reason(), queued: state.queued(), slot: true, class: state.class()}
		o.add(shared.of(&jobs), v.w.Sub(due))
	}
	if due, ok := f.oldestPaused(); ok {
		o.add(Paused, v.w.Sub(due))
	}
	if len(f.parkedQueues) > 0 {
		why := firstReason(f.parkedJobsReason(), onlyIf(f.stopped(), Paused))
		o.add(firstReason(why, shared.all), v.w.Sub(f.parkedQueues[0].head.first))
	}
}

// addDormant adds the jobs that have come due since the last log entry. A pool whose workers are down may have no log
// entries, and then those are all of its due jobs. They have not been checked against any limit yet.
func (o *OldestDue) addDormant(l *lane, w Wall) {
	scanned := 0
	collection.Scan(l.dormant.Firsts, func(next queueDue) bool {
		q := next.queue
		paused := q.route.flow.stopped() || q.inPausedGroup()
		o.add(cmp.Or(onlyIf(paused, Paused), onlyIf(q.keys.follows, LockBusy)), w.Sub(next.at.first))
		scanned++
		return next.at.first <= w && scanned < dormantLook
	})
}

// stopped reports whether an operator has paused the flow's tenant or lane.
func (f *flow) stopped() bool { return f.tenant.paused() || f.lane.stopped() }
