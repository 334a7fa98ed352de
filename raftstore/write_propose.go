package raftstore

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
	"go.opentelemetry.io/otel/trace"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
	"github.com/admitd/admit/raftstore/internal/format"
)

// proposal is a log entry that the leader is replicating, with the items in it.
type proposal struct {
	id     uint64
	items  []*item
	sealed clock.Reading
	err    error
	// spans has a commit span for each traced call with an item in the proposal.
	spans []trace.Span
}

// randomID returns a random start for a term's proposal IDs, to avoid those of other terms.
func randomID() uint64 {
	var b [8]byte
	rand.Read(b[:])
	return binary.LittleEndian.Uint64(b[:])
}

// run is the proposer goroutine. It proposes queued operations until quit is closed. It builds
// a log entry once something is queued and the previous entry has been applied; gather may add a short delay.
// Operations accumulate in the meantime, so log entries grow with the load. A second entry in
// flight would make them smaller and cost more CPU time per request.
func (t *term) run(quit <-chan struct{}) {
	tick := t.s.clk.NewTimer(t.tickIn(clock.Reading{}))
	defer tick.Stop()
	var ticked clock.Reading
	for {
		due := false
		select {
		case <-quit:
			t.waits.close(t.drain(true))
			return
		case <-t.wake:
		case <-tick.C():
			due = true
		}
		sent := t.sendQueued()
		if !sent && due {
			if now, wait := t.tickIn(ticked); wait > 0 {
				tick.Reset(now, wait)
				continue
			}
			ticked, sent = t.s.clk.Now(), true
			t.send(t.polls.attach(nil, 0))
		}
		if !sent {
			continue
		}
		if !t.commitAll(quit) {
			t.waits.close(t.drain(false))
			return
		}
		tick.Reset(t.tickIn(ticked))
	}
}

// commitAll waits for the log entry in flight, and proposes further ones until nothing is queued. It returns false, with an
// entry in flight, if quit is closed first. It does not receive from t.wake while it waits: each call that arrives would
// wake this goroutine for nothing.
func (t *term) commitAll(quit <-chan struct{}) bool {
	for inFlight := true; inFlight; inFlight = t.sendQueued() {
		select {
		case <-quit:
			return false
		case p := <-t.returned:
			t.conclude(p)
			t.answerAside(p)
			t.gather(p.items, t.s.clk.Now().Since(p.sealed)-time.Duration(t.s.fsm.lastApply.Load()))
		}
	}
	return true
}

// sendQueued proposes what is queued, or else the tick that requestTick asked for. It reports whether it proposed an entry.
func (t *term) sendQueued() bool {
	items, bytes := t.fill()
	for k, load := range t.queue.loads() {
		t.s.metrics.depth[k].Set(float64(load))
	}
	if len(items) == 0 && !t.tickWanted.Swap(false) {
		return false
	}
	t.send(t.polls.attach(items, bytes))
	return true
}

// requestTick has the proposer write a log entry soon.
func (t *term) requestTick() {
	t.tickWanted.Store(true)
	notify(t.wake)
}

// never is a timer duration that will not elapse.
const never = 100 * 365 * 24 * time.Hour

// tickIn returns the time until the engine needs a tick, a log entry that only advances time: for example, when a
// permit expires, a job comes due or a calendar window ends. last is when the previous tick was proposed, or
// zero.
func (t *term) tickIn(last clock.Reading) (now clock.Reading, wait time.Duration) {
	now, wait = t.s.clk.Now(), never
	at, w := t.at(now)
	t.s.fsm.read(func(st *admission.State) {
		if deadline, pending := st.Deadline(); pending {
			wait = min(wait, deadline.Sub(at))
		}
		if due, pending := st.Due(); pending {
			wait = min(wait, due.Sub(w))
		}
		wait = min(wait, wallCheckIn(st, at, w))
	})
	wait = max(0, wait)
	if last != (clock.Reading{}) {
		wait = max(wait, tickInterval-now.Since(last))
	}
	return now, wait
}

// fill returns the items for the next log entry, and their size. It returns none only if the
// queue is empty.
func (t *term) fill() (items []*item, bytes int) {
	for len(items) == 0 {
		items = t.queue.fill(t.s.clk.Now().Wall)
		if len(items) == 0 {
			break
		}
		items = t.winnow(items)
	}
	for _, it := range items {
		bytes += len(it.op)
	}
	return items, bytes
}

// send proposes items as one log entry. An entry without items only advances time. The outcome is
// delivered on t.returned.
func (t *term) send(items []*item, bytes int) {
	p := &proposal{items: items, sealed: t.s.clk.Now()}
	ops := make([][]byte, len(items))
	for i, it := range items {
		ops[i] = it.op
	}
	t.mu.Lock()
	t.lastID++
	p.id = t.lastID
	t.flight = p
	t.mu.Unlock()
	p.beginSpans(t.number)
	at, w := t.at(p.sealed)
	t.s.warnOfJump(at, w)
	stamp := format.Stamp{Proposal: p.id, T: at, W: w, Check: t.nextCheck(at), Boundaries: t.boundaries(w, items)}
	data, err := format.EncodeCommand(stamp, ops, bytes)
	if t.s.countFreezes() != t.freezes { // after a process freeze, this timestamp would expire permits
		err = raft.ErrNotLeader
	}
	if err != nil {
		p.err = err
		t.returned <- p
		return
	}
	t.s.metrics.batchSize.Observe(float64(len(items)))
	future := t.s.raft.Apply(data, 0)
	t.s.waiters.Go(func() {
		p.err = outcome(future)
		t.returned <- p
	})
}

// take clears and returns the proposal in flight if it has the given ID. It returns nil for
// one that belongs to another term, or was already taken or abandoned.
func (t *term) take(id uint64) *proposal {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.flight
	if p == nil || p.id != id {
		return nil
	}
	t.flight = nil
	return p
}

// conclude fails the items of an entry that was not applied.
func (t *term) conclude(p *proposal) {
	if t.s.transfers.stuck(p.err, t.s.cfg.electionTimeout()) {
		t.s.fail(errTransfer)
	}
	if t.take(p.id) == nil {
		return // applied: its items have been answered
	}
	err := proposalError(p.err)
	if p.err == nil {
		err = fmt.Errorf("%w: the entry was applied but its result is unavailable", ErrOutcomeUnknown)
	}
	p.endSpans(0, err)
	unseal := !errors.Is(err, ErrOutcomeUnknown)
	t.unsettled = t.unsettled || !unseal
	for _, it := range p.items {
		it.call.fail(err, unseal)
	}
}

// drain ends the term. It fails the queued calls and waits for the log entry in flight. It
// returns the reason that the term ended, and whether every proposal has either been applied
// or never will be.
func (t *term) drain(free bool) (why error, settled bool) {
	why = t.s.unavailable()
	for _, it := range t.queue.close(why) {
		it.call.fail(why, false)
	}
	for _, it := range t.aside {
		it.call.fail(why, true)
	}
	t.polls.close(why)
	if !free {
		select {
		case p := <-t.returned:
			t.conclude(p)
		case <-t.s.failed:
			// The proposal may never return: the disk hangs, or Raft shut down and dropped it.
			t.abandon(t.s.Err())
			return why, false
		case <-t.s.stall.began():
			t.abandon(errStalled)
			return why, false
		}
	}
	return why, !t.unsettled
}

// abandon fails the calls in the proposal in flight with ErrOutcomeUnknown.
func (t *term) abandon(cause error) {
	t.mu.Lock()
	p := t.flight
	t.flight = nil
	t.mu.Unlock()
	if p == nil {
		return
	}
	p.endSpans(0, ErrOutcomeUnknown)
	for _, it := range p.items {
		it.call.fail(fmt.Errorf("%w: %w", ErrOutcomeUnknown, cause), false)
	}
}
