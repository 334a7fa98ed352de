package simulate

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// addSources makes a source for each tenant of the stream.
func (r *run) addSources(s *Stream) {
	l := r.ledger(s.Pool)
	var f *fleet
	for _, candidate := range r.fleets {
		if candidate.workers == s.by {
			f = candidate
		}
	}
	work := newRand(r.w.Seed, s.Name+"/work")
	for _, id := range s.Tenants {
		src := l.addSource(s, id)
		src.fleet, src.work = f, work
		r.sources = append(r.sources, src)
	}
}

// addSource makes the source for a tenant's work in a stream.
func (l *ledger) addSource(s *Stream, id string) *source {
	t, ln := l.tenant(id), l.laneOf(id, s.Category)
	src := &source{stream: s, lane: ln, want: t.want(ln), load: ln.load(s)}
	if s.ReportLimits {
		src.remaining = map[string]int64{}
	}
	src.queue = src.want.queue(src.load.track)
	src.queue.sources, src.load.sources, t.sources = append(src.queue.sources, src), append(src.load.sources, src), append(t.sources, src)
	src.noteStep(l.amount(s, 0))
	return src
}

// sourcesOf returns the sources of a stream, in the order of its tenants.
func (r *run) sourcesOf(s *Stream) []*source {
	var out []*source
	for _, src := range r.sources {
		if src.stream == s {
			out = append(out, src)
		}
	}
	return out
}

// arrivals schedules a stream's first arrivals. Each arrival schedules the next.
func (r *run) arrivals(s *Stream) {
	a := s.Arrivals
	from := admission.Instant(a.from)
	numbers := newRand(r.w.Seed, s.Name+"/arrivals")
	sources := r.sourcesOf(s)
	gap := float64(time.Second) / a.rate
	switch a.kind {
	case arriveBurst:
		r.events.Add(from, func() { r.burst(sources, a.count) })
	case arriveConstant:
		for i, src := range sources { // stagger the tenants
			first := gap * float64(i) / float64(len(sources))
			r.constant(src, from.Add(time.Duration(first)), gap)
		}
	case arrivePoisson:
		for _, src := range sources {
			r.poisson(a, numbers, gap, from, func() *source { return src })
		}
	case arriveZipf:
		ranks := newZipf(len(sources), a.exponent)
		r.poisson(a, numbers, gap, from, func() *source { return sources[ranks.draw(numbers)] })
	}
}

// constant schedules an arrival every gap nanoseconds.
func (r *run) constant(src *source, first admission.Instant, gap float64) {
	var enter func(k int)
	enter = func(k int) {
		at := first.Add(time.Duration(float64(k) * gap))
		if at < admission.Instant(src.stream.Arrivals.until) {
			r.events.Add(at, func() { r.arrive(src); enter(k + 1) })
		}
	}
	enter(0)
}

// poisson schedules random arrivals, gap nanoseconds apart on average.
func (r *run) poisson(a arrivals, numbers *rand.Rand, gap float64, after admission.Instant, pick func() *source) {
	at := after.Add(exponential(numbers, gap))
	if at < admission.Instant(a.until) {
		r.events.Add(at, func() {
			r.arrive(pick())
			r.poisson(a, numbers, gap, at, pick)
		})
	}
}

// burst creates n jobs for each source now, interleaving the sources.
func (r *run) burst(sources []*source, n int64) {
	all := make([]*source, 0, int(n)*len(sources))
	for range n {
		all = append(all, sources...)
	}
	r.arrive(all...)
}

// scheduleLimit is the maximum number of jobs in one Schedule call.
const scheduleLimit = 1000

// arrive creates a job for each of the sources, which belong to one stream. It queues
// the jobs for the stream's workers, or schedules them if the stream is due work.
func (r *run) arrive(sources ...*source) {
	for part := range slices.Chunk(sources, scheduleLimit) {
		op := &admission.Schedule{Pool: part[0].stream.Pool}
		for _, src := range part {
			j := r.newJob(src)
			if src.fleet != nil {
				src.fleet.queue(j)
				continue
			}
			src.lane.ledger.jobs[j.key] = j
			op.Jobs = append(op.Jobs, admission.JobSpec{
				Tenant: src.want.tenant.id, Key: j.key, Category: src.stream.Category, Relative: true,
				Route: fmt.Sprint("r", (j.turn+1)%src.stream.Routes),
				Cost:  src.stream.entryCost(), Costs: src.stream.Costs, DeadlineAt: src.stream.DeadlineAt, DeadlineIn: src.stream.DeadlineIn,
				Keys: j.keys, LockKey: j.lockKey(), Ordered: src.stream.Ordered, MaxHold: src.stream.MaxHold, MaxAttempts: src.stream.MaxAttempts,
			})
		}
		if len(op.Jobs) > 0 {
			r.apply(call{op: op})
		}
	}
}

func (r *run) newJob(src *source) *job {
	j := &job{source: src, firstDue: r.now, since: r.now, key: fmt.Sprint(src.stream.Name, ".", src.want.tenant.id, ".", src.jobs+1), turn: src.jobs}
	if src.stream.RandomKeys {
		j.turn = newRand(r.w.Seed, j.key).Int64N(1 << 62)
	}
	j.keys = src.stream.keysOf(j.turn)
	j.joinLock(src.stream.locks.at(j.turn))
	r.arrived(j)
	return j
}

// arrived counts a new job.
func (r *run) arrived(j *job) {
	r.counts.jobs++
	j.source.jobs++
	j.source.lane.ledger.impact.arrived(j)
}

// entryCost returns the cost to put in a Schedule. It omits the default of 1, because a
// batch lane accepts only jobs without a cost.
func (s *Stream) entryCost() int64 {
	if s.Cost == 1 {
		return 0
	}
	return s.Cost
}

// scheduled records a Schedule's result: accepted jobs are now due, and shed ones are
// given up.
func (r *run) scheduled(op *admission.Schedule, res *admission.ScheduleResult) {
	l := r.ledger(op.Pool)
	if res.Err != nil {
		r.fail(l.jobs[op.Jobs[0].Key].source.stream, res.Err)
		return
	}
	for i, row := range res.Jobs {
		j := l.jobs[op.Jobs[i].Key]
		if row.Err != nil {
			r.fail(j.source.stream, row.Err)
			return
		}
		if row.Status != admission.Scheduled {
			j.countShed(row.Reason, nil)
			j.giveUp()
			continue
		}
		j.enqueue()
		r.watchDeadline(j)
	}
}
