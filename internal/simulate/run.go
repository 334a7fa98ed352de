package simulate

import (
	"context"
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/simleader"
)

// run is one simulation on its way.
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
	// asks are the Acquires in line, by their place in the log.
	asks map[admission.WaiterKey]*job

	fairness fairness
	promises promises
	counts   counts
	// err is what the core could not decide, which ends the run.
	err error
}

// counts are what a run did.
type counts struct {
	applies, ticks int64
	// jobs have arrived, over are those that are done or given up.
	jobs, over int64
	lost       int64
	// recovered are the times from the loss of a permit until its work was
	// granted anew.
	recovered durations
}

// epoch is the wall-clock time at which a workload without `start` starts.
var epoch = admission.Wall(time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())

// Run replays the workload and lists the top tenants of each pool. Its error says
// what the core could not decide.
func (w *Workload) Run(ctx context.Context, top int) (*Report, error) {
	r := newRun(w)
	r.ctx = ctx
	if err := r.play(); err != nil {
		return nil, err
	}
	return r.report(top), nil
}

// play lets everything happen.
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
	r.look()
	r.begin()
	r.proceed()
	return r.err
}

// fail ends the run: the core could not decide what a stream asks.
func (r *run) fail(s *Stream, why *admission.Error) {
	if r.err == nil {
		r.err = fmt.Errorf("stream %s: %w", s.Name, why)
	}
}

// reject is fail for one job. In a recording, a tenant that the pool does not admit is only a refusal.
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

// watchEvery is the number of turns between calls to Workload.Watch.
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

// proceed lets everything happen in turn until the end.
func (r *run) proceed() {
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

// pass moves the time on.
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
