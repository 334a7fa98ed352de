package raftstore

import (
	"cmp"
	"slices"
	"time"

	"github.com/tidwall/btree"

	"github.com/admitd/admit/admission"
)

// This file lets an Acquire stay queued across several calls, which must be short to pass load balancers. The
// engine sees a single long wait. The leader ends each call on time with Answer.Queued, and the caller sends the
// Acquire again. In between, the leader proposes no Detach, so the Acquire can still be granted.

const (
	// betweenCalls is how long a queued Acquire can still be granted while no call is open for it. If its caller
	// has died, a permit that is granted in this time is held until it expires.
	betweenCalls = 2 * time.Second
	// overrun lets a call without Request.CallWait stay open this long past its MaxWait, if its Acquire leaves
	// the queue by then. The last call of a long wait then gets the final decision instead of Answer.Queued.
	overrun = time.Second
)

// callTimer is a listener's deadline. For a call that is open while its Acquire is queued, it is when the leader
// responds with Answer.Queued. Between two calls, it is when the leader stops expecting the next.
type callTimer struct {
	at admission.Instant
	// maxWait is the Acquire's MaxWait, or 0 if the request has a CallWait.
	maxWait time.Duration
	// seq orders timers with the same time. It is 0 unless the timer is running.
	seq uint64
}

func (t *term) newCallTimer(maxWait, callWait time.Duration, deadline time.Time) callTimer {
	now, _ := t.now()
	if callWait == 0 {
		return callTimer{at: now.Add(maxWait), maxWait: maxWait}
	}
	return callTimer{at: now.Add(t.s.capWait(deadline, callWait))}
}

// outlastsCall reports whether a listener's call must end while its Acquire is still queued. until is when the
// Acquire leaves the queue at the latest. Without CallWait, that happens if an earlier call with the same request
// ID asked for a longer wait.
func (ws *waits) outlastsCall(l *listener, until admission.Instant) bool {
	now, _ := ws.t.now()
	return l.wait.name.requestID != "" && (l.timer.maxWait == 0 || until > now.Add(l.timer.maxWait+overrun))
}

// callTimers are the running timers, earliest first. waits.mu guards them.
type callTimers struct {
	running timerQueue
	lastSeq uint64
	// earlier is signalled when a newly started timer is the earliest.
	earlier chan struct{}
}

// timerQueue is an interface so that the generic B-tree behind it is not compiled again in every importing package.
type timerQueue interface {
	Len() int
	Set(*listener) (*listener, bool)
	Delete(*listener) (*listener, bool)
	Min() (*listener, bool)
}

func newCallTimers() callTimers {
	less := func(a, b *listener) bool {
		return cmp.Or(cmp.Compare(a.timer.at, b.timer.at), cmp.Compare(a.timer.seq, b.timer.seq)) < 0
	}
	return callTimers{running: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}), earlier: make(chan struct{}, 1)}
}

func (ts *callTimers) start(l *listener) {
	ts.lastSeq++
	l.timer.seq = ts.lastSeq
	ts.running.Set(l)
	if ts.first() == l {
		notify(ts.earlier)
	}
}

// stop stops a listener's timer, if it is running.
func (ts *callTimers) stop(l *listener) {
	if l.timer.seq != 0 {
		ts.running.Delete(l)
		l.timer.seq = 0
	}
}

func (ts *callTimers) first() *listener {
	l, _ := ts.running.Min()
	return l
}

// watch fires the timers until quit is closed.
func (ws *waits) watch(quit <-chan struct{}) {
	clk := ws.t.s.clk
	timer := clk.NewTimer(clk.Now(), never)
	defer timer.Stop()
	for {
		select {
		case <-quit:
			return
		case <-ws.timers.earlier:
		case <-timer.C():
		}
		now := clk.Now()
		at, w := ws.t.at(now)
		ws.t.s.fsm.read(func(st *admission.State) {
			ended, next := ws.fire(st, at)
			reports := st.Reporter(at, w)
			for _, it := range ended {
				q := admission.SheddingQuery{Pool: it.flow.pool, Tenant: it.flow.tenant}
				it.call.answers[it.place].Shedding = reports.Shedding(q)
				it.call.finish()
			}
			timer.Reset(now, next)
		})
	}
}

// fire handles up to looksInTurn timers that are due. It returns the items whose calls are to end, and the time until
// the next timer.
func (ws *waits) fire(st *admission.State, at admission.Instant) (ended []*item, next time.Duration) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	for range looksInTurn {
		l := ws.timers.first()
		switch {
		case l == nil:
			return ended, never
		case l.timer.at > at:
			return ended, l.timer.at.Sub(at)
		case l.state == listenerExpected:
			ws.closeLocked(l)
		case ws.endCallLocked(st, at, l):
			ended = append(ended, l.item)
		}
	}
	return ended, 0
}

// endCallLocked ends an open call with the response that its Acquire is still queued, and gives the caller
// betweenCalls to send it again. It reports false if the call is about to get another response.
func (ws *waits) endCallLocked(st *admission.State, at admission.Instant, l *listener) bool {
	w := l.wait
	shed := st.WhyWaiting(at, w.key)
	if shed == nil || w.state == waitDetaching {
		ws.timers.stop(l)
		return false
	}
	ws.setLocked(l, listenerAnswered)
	l.item.call.answers[l.item.place] = Answer{
		Result: &admission.AcquireResult{Decision: admission.Decision{Shed: shed}},
		Queued: true, NextDueIn: admission.Absent, Place: offLog(st),
	}
	ws.stopExpectingLocked(w)
	next := w.addListener(listenerExpected, nil)
	next.timer.at = at.Add(betweenCalls)
	ws.timers.start(next)
	return true
}

func (ws *waits) stopExpectingLocked(w *wait) {
	if i := slices.IndexFunc(w.listeners, func(l *listener) bool { return l.state == listenerExpected }); i >= 0 {
		ws.closeLocked(w.listeners[i])
	}
}
