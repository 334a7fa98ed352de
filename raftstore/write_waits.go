package raftstore

import (
	"sync"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

// waits connects the engine's queued Acquires with the calls that are open for them on the leader. Its methods are
// the events of a wait's life, and write_wait_state.go has the states.
type waits struct {
	t *term

	mu     sync.Mutex
	byKey  map[admission.WaiterKey]*wait
	byName map[waitName]*wait
	timers callTimers
	// closed is why the term ended, or nil. definite means that none of its waits can still be granted.
	closed   error
	definite bool
}

func newWaits(t *term) *waits {
	return &waits{t: t, byKey: make(map[admission.WaiterKey]*wait), byName: make(map[waitName]*wait), timers: newCallTimers()}
}

func mayWait(r Request) bool {
	a, ok := r.Op.(*admission.Acquire)
	return ok && a.MaxWait > 0
}

// callBegan adds a listener for each of a call's Acquires that may wait, before it is proposed. callEnded must follow.
func (ws *waits) callBegan(c *call, reqs []Request, deadline time.Time) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for i := range c.items {
		it := &c.items[i]
		if r := reqs[it.place]; mayWait(r) {
			op := r.Op.(*admission.Acquire)
			w := ws.waitOfLocked(op)
			it.listener = w.addListener(listenerProposed, it)
			it.listener.timer = ws.t.newCallTimer(op.MaxWait, r.CallWait, deadline)
			ws.stopExpectingLocked(w)
		}
	}
}

func (ws *waits) waitOfLocked(op *admission.Acquire) *wait {
	if op.RequestID == "" {
		return &wait{}
	}
	name := waitName{op.Pool, op.Tenant, op.RequestID}
	w := ws.byName[name]
	if w == nil {
		w = &wait{name: name}
		ws.byName[name] = w
	}
	return w
}

// callEnded closes a call's listeners.
func (ws *waits) callEnded(c *call) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for i := range c.items {
		if l := c.items[i].listener; l != nil {
			ws.closeLocked(l)
		}
	}
}

// queued records that a log entry has queued a listener's Acquire, which may wait up to the time
// until.
func (ws *waits) queued(l *listener, key admission.WaiterKey, until admission.Instant) {
	ws.mu.Lock()
	failure, definite := ws.closed, ws.definite
	if failure == nil {
		failure = ws.queuedLocked(l, key, until)
	}
	ws.mu.Unlock()
	if failure != nil {
		l.item.call.fail(failure, definite)
	}
}

// queuedLocked implements queued. If it returns an error, the caller must fail l's call with that error.
func (ws *waits) queuedLocked(l *listener, key admission.WaiterKey, until admission.Instant) error {
	was := l.state
	if was == listenerClosed {
		if retry := ws.byName[l.wait.name]; retry != nil {
			ws.becomeQueuedLocked(retry, key)
		} else {
			ws.t.detach(key, nil)
		}
		return nil
	}
	ws.becomeQueuedLocked(l.wait, key)
	ws.setLocked(l, listenerListening)
	if ws.outlastsCall(l, until) {
		ws.timers.start(l)
	}
	if was == listenerWithdrawn {
		return ws.withdrawLocked(l)
	}
	return nil
}

// decided records that a log entry has granted or shed a waiter. The caller must complete the items' calls.
func (ws *waits) decided(key admission.WaiterKey) (items []*item, since clock.Reading) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.byKey[key]
	if w == nil {
		return nil, clock.Reading{}
	}
	return ws.becomeUnqueuedLocked(w), w.since
}

// close fails the open calls of queued Acquires, and any whose Acquire is queued later. definite means that
// nothing this term proposed can still be applied. The calls then certainly had no effect, because the next
// leader detaches all waiters before it grants anything.
func (ws *waits) close(why error, definite bool) {
	var items []*item
	ws.mu.Lock()
	ws.closed, ws.definite = why, definite
	for _, w := range ws.byKey {
		items = append(items, ws.becomeUnqueuedLocked(w)...)
	}
	ws.mu.Unlock()
	for _, it := range items {
		it.call.fail(why, definite)
	}
}

// endWaits responds to the open calls of the waiters that a log entry granted or shed. The caller
// must hold the state's read lock.
func (t *term) endWaits(st *admission.State, reports *admission.Reporter, e admission.Entry) {
	at, _ := st.Now()
	for i, end := range st.Ended() {
		items, since := t.waits.decided(end.Waiter)
		for _, it := range items {
			a := &it.call.answers[it.place]
			*a = Answer{
				Result: end.Result, NextDueIn: admission.Absent, Place: Place{e.Index, i, true}, Waited: t.s.clk.Now().Since(since),
			}
			a.setLimits(st, at, it.limitsOf)
			a.Shedding = reports.Shedding(admission.SheddingQuery{Pool: end.Pool, Tenant: end.Tenant})
			it.call.finish()
		}
	}
}
