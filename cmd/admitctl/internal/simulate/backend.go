package simulate

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// Backend is a simulated server that jobs call. It has its own concurrency limit, which the policy need not match.
type Backend struct {
	Name string
	// capacities is in order of time, and begins at 0.
	capacities []capacityFrom
	// Queues makes calls beyond the capacity wait instead of being refused. A call that waits longer than LateAfter
	// counts as an overload.
	Queues    bool
	LateAfter time.Duration
	// Refusal is how long a refused call takes.
	Refusal time.Duration
}

type capacityFrom struct {
	at    admission.Instant
	calls int
}

// period is the part of a run that an expectation measures.
type period struct{ from, until admission.Instant }

func (p period) has(at admission.Instant) bool { return p.from <= at && at <= p.until }

// backend is a Backend during a run. It serves calls in order, so how and when a call ends is known when it
// arrives.
type backend struct {
	*Backend
	// clock is the time up to which the backend has been simulated. While calls are queued, that is the future
	// start of the last one.
	clock admission.Instant
	// ends has the sorted end times of the running calls. ahead has the capacity in effect at clock, and then the
	// later ones.
	ends  []admission.Instant
	ahead []capacityFrom
	loads map[period]*backendLoad
}

// backendLoad is a backend's totals for a period. busy is the capacity used and room the capacity available, both in
// call-seconds.
type backendLoad struct{ busy, room, calls, overloads float64 }

func newBackend(w *Workload, b *Backend) *backend {
	loads := map[period]*backendLoad{w.whole(): {}}
	for _, e := range w.expect {
		loads[e.of.period] = &backendLoad{}
	}
	return &backend{Backend: b, ahead: b.capacities, loads: loads}
}

func (w *Workload) whole() period { return period{until: admission.Instant(w.Duration)} }

// reply is how a call ends. takes includes its time in a backend's queue.
type reply struct {
	takes         time.Duration
	refused, late bool
	// down means that the call failed because of the stream's outage.
	down bool
}

// attempt returns the reply to the job's next call.
func (j *job) attempt() reply {
	s := j.source
	r, work := s.lane.ledger.run, j.drawWork()
	switch b := r.backends[s.stream.Backend]; {
	case s.stream.Outage.at(r.now):
		return reply{takes: s.stream.Outage.FailsAfter, down: true}
	case b == nil:
		return reply{takes: work}
	case s.work.Float64() < s.stream.ThrottleRate: // a random throttle, which the backend does not count as an overload
		return reply{takes: b.Refusal, refused: true}
	default:
		return b.call(r.now, work)
	}
}

func (b *backend) call(now admission.Instant, work time.Duration) reply {
	b.advance(now)
	for b.full() && b.Queues {
		b.advance(b.nextChange())
	}
	out := reply{takes: b.Refusal, refused: true}
	if !b.full() {
		end := b.clock.Add(work)
		i, _ := slices.BinarySearch(b.ends, end)
		b.ends, out = slices.Insert(b.ends, i, end), reply{takes: end.Sub(now), late: b.clock.Sub(now) > b.LateAfter}
	}
	for p, load := range b.loads {
		if p.has(now) {
			load.calls++
			if out.refused || out.late {
				load.overloads++
			}
		}
	}
	return out
}

func (b *backend) full() bool { return len(b.ends) >= b.ahead[0].calls }

// nextChange returns when a call ends or the capacity changes.
func (b *backend) nextChange() admission.Instant {
	at := never
	if len(b.ends) > 0 {
		at = b.ends[0]
	}
	if len(b.ahead) > 1 {
		at = min(at, b.ahead[1].at)
	}
	return at
}

func (b *backend) advance(to admission.Instant) {
	for next := b.nextChange(); next <= to; next = b.nextChange() {
		b.spend(next)
		if len(b.ends) > 0 && b.ends[0] == next {
			b.ends = b.ends[1:]
		} else {
			b.ahead = b.ahead[1:]
		}
	}
	b.spend(to)
}

// spend advances the clock over a span in which no call ends and the capacity is constant, and adds that span to the
// loads.
func (b *backend) spend(to admission.Instant) {
	for p, load := range b.loads {
		seconds := max(min(to, p.until).Sub(max(b.clock, p.from)), 0).Seconds()
		load.busy += seconds * float64(min(len(b.ends), b.ahead[0].calls))
		load.room += seconds * float64(b.ahead[0].calls)
	}
	b.clock = max(b.clock, to)
}

func (r *run) backendLoad(of selector) *backendLoad {
	b := r.backends[of.backend]
	b.advance(r.now)
	return b.loads[of.period]
}

func backendUse(r *run, of selector) float64 {
	load := r.backendLoad(of)
	return load.busy / load.room
}

func backendOverloads(r *run, of selector) float64 {
	load := r.backendLoad(of)
	return load.overloads / load.calls // NaN if there were no calls
}
