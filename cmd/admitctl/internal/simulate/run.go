package simulate

import (
	"context"
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/simleader"
)

// run is the state of one running simulation or replay.
type run struct {
	w        *Workload
	state    *simleader.Leader
	now      admission.Instant
	nonce    uint64
	turns    int
	events   simleader.Timers
	ledgers  []*ledger
	sources  []*source
	fleets   []*fleet
	groups   []*pollGroup
	backends map[string]*backend
	// playback is nil in a simulation.
	playback *playback
	// ctx can interrupt the run.
	ctx context.Context
	// asks maps each queued Acquire to its job.
	asks map[admission.WaiterKey]*job

	fairness fairness
	promises entitlementCheck
	counts   counts
	// err is the error that ends the run, from the engine, a consistency check or ctx.
	err error
}

// counts has a run's totals.
type counts struct {
	applies, ticks int64
	// jobs counts the jobs that have arrived, and over those that are done or given up.
	jobs, over int64
	lost       int64
	// recovered has the times from the loss of a permit until its job was granted again.
	recovered durations
}

// epoch is the wall-clock time at which a simulation without `start` starts.
var epoch = admission.Wall(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())

// Run simulates the workload, and returns a report that lists up to top tenants of each pool. It fails
// if the engine rejects the policy or a request as invalid, or if ctx is canceled.
func (w *Workload) Run(ctx context.Context, top int) (*Report, error) {
	r := newRun(w)
	r.ctx = ctx
	if err := r.play(); err != nil {
		return nil, err
	}
	return r.report(top), nil
}

// play applies the policy, and runs the simulation to its end.
func (r *run) play() error {
	op := admission.ApplyPolicy{Policy: r.w.policy, ExpectedRevision: admission.AnyRevision}
	if err := r.log(op)[0].(*admission.PolicyResult).Err; err != nil {
		return err
	}
	if r.playback != nil {
		r.err = r.playback.begin()
	}
	r.putOnPlans()
	r.state.Ticked(r.now)
	r.observePools()
	r.begin()
	r.runEventLoop()
	return r.err
}

// fail ends the run because the engine returned an error for one of a stream's requests.
func (r *run) fail(s *Stream, why *admission.Error) {
	if r.err == nil {
		r.err = fmt.Errorf("stream %s: %w", s.Name, why)
	}
}

// reject ends the run because of an error for one job. For a recorded request, an unknown tenant
// counts only as a refusal.
func (r *run) reject(j *job, why *admission.Error) {
	if j.recorded != nil && why.Reason == admission.UnknownTenant {
		j.countShed(admission.Blocked, []admission.Limit{{Name: "tenants.unknown"}})
		j.giveUp()
		return
	}
	if j.recorded != nil && r.err == nil {
		r.err = fmt.Errorf("%s:%d: %w", j.source.stream.Name, j.recorded.Line, why)
	}
	r.fail(j.source.stream, why)
}

// audited reports whether the run counts eligible work, for fairness and idle slots.
func (r *run) audited() bool { return r.w.replay == nil }

func newRun(w *Workload) *run {
	r := &run{ctx: context.Background(), w: w, state: simleader.New(w.Start), asks: map[admission.WaiterKey]*job{}, backends: map[string]*backend{}}
	for _, b := range w.Backends {
		r.backends[b.Name] = newBackend(w, b)
	}
	for i := range w.policy.Pools {
		r.ledgers = append(r.ledgers, newLedger(r, &w.policy.Pools[i]))
	}
	if w.replay != nil {
		r.playback = newPlayback(r, w.replay)
	}
	for _, g := range w.Workers {
		r.fleets = append(r.fleets, newFleet(r, g))
	}
	for _, s := range w.Streams {
		r.addSources(s)
	}
	for _, e := range w.expect {
		e.prepare(r)
	}
	return r
}

// watchEvery is the number of event loop iterations between calls to Workload.Watch.
const watchEvery = 1000

// begin schedules the first arrivals and the start of the workers.
func (r *run) begin() {
	for _, s := range r.w.Streams {
		r.arrivals(s)
	}
	for _, f := range r.fleets {
		f.begin()
	}
}

// runEventLoop fires events and ticks (log entries written because time has passed) in time order until the
// run ends.
func (r *run) runEventLoop() {
	end := admission.Instant(r.w.Duration)
	last := end.Add(r.w.Drain)
	for r.err == nil {
		at := min(r.state.TickAt(r.now), r.events.Next())
		tick := at < r.events.Next()
		if at == never {
			at = last
		}
		if r.playback != nil && r.playback.unfinished > 0 {
			last = max(last, at)
		}
		if at >= end && r.counts.over == r.counts.jobs {
			r.pass(max(r.now, end))
			return
		}
		r.pass(min(at, last))
		r.noteProgress()
		if at > last {
			return
		}
		switch {
		case tick:
			r.state.Ticked(at)
			r.counts.ticks++
			r.apply()
		case r.events.Next() != never:
			r.events.Fire()
		default:
			return
		}
	}
}

func (r *run) noteProgress() {
	r.turns++
	if r.turns%watchEvery != 0 {
		return
	}
	r.err = r.ctx.Err()
	if r.w.Watch != nil {
		r.w.Watch(min(time.Duration(r.now), r.w.Duration))
	}
}

// pass advances virtual time, and adds the interval to each pool's idle time.
func (r *run) pass(to admission.Instant) {
	for _, l := range r.ledgers {
		l.idle.pass(r.now, to)
	}
	r.now = to
}

const never, tickInterval = simleader.Never, simleader.TickInterval

func (r *run) wall() admission.Wall { return r.state.Wall(r.now) }

func (r *run) ledger(pool string) *ledger {
	for _, l := range r.ledgers {
		if l.name == pool {
			return l
		}
	}
	return nil
}

func (r *run) nextNonce() uint64 {
	r.nonce++
	return r.nonce
}
