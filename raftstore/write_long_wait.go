package raftstore

import (
	"cmp"
	"time"

	"github.com/tidwall/btree"

	"github.com/admitd/admit/admission"
)

// This file lets a wait outlast its calls, which must stay short to pass load balancers. The state knows only one
// long wait. The leader ends each call on time, and keeps the waiter attached until the next one.

const (
	// betweenCalls is how long a waiter stays attached without a call. If its caller has died, a permit
	// that is granted in this time is held until it expires.
	betweenCalls = 2 * time.Second
	// overrun is how much longer than its MaxWait a call without CallWait may last, so that the last call of a
	// long wait gets the final decision.
	overrun = time.Second
)

// callTimer first ends the call of a queued Acquire, and then the time in which the next call is expected.
type callTimer struct {
	item *item
	at   admission.Instant
	// maxWait is that of a call without CallWait, or else 0.
	maxWait time.Duration
	// seq is 0 unless the timer is running.
	seq uint64
}

func (t *term) newCallTimer(it *item, maxWait, callWait time.Duration, deadline time.Time) *callTimer {
	now, _ := t.now()
	if callWait == 0 {
		return &callTimer{item: it, at: now.Add(maxWait), maxWait: maxWait}
	}
	return &callTimer{item: it, at: now.Add(t.s.patience(deadline, callWait))}
}

// needed reports whether the call must end before its waiter, which is queued until an instant. Without CallWait,
// that happens if an earlier call asked for a longer wait.
func (c *callTimer) needed(until admission.Instant, t *term) bool {
	now, _ := t.now()
	return c.maxWait == 0 || until > now.Add(c.maxWait+overrun)
}

// callTimers are the running timers, earliest first. waits.mu guards them.
type callTimers struct {
	running timerQueue
	lastSeq uint64
	// earlier receives when a timer becomes the first.
	earlier chan struct{}
}

// timerQueue hides the B-tree's type, which every importer would otherwise compile again.
type timerQueue interface {
	Len() int
	Set(*callTimer) (*callTimer, bool)
	Delete(*callTimer) (*callTimer, bool)
	Min() (*callTimer, bool)
}

func newCallTimers() callTimers {
	less := func(a, b *callTimer) bool { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq)) < 0 }
	return callTimers{running: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true}), earlier: make(chan struct{}, 1)}
}

func (ts *callTimers) start(c *callTimer) {
	ts.lastSeq++
	c.seq = ts.lastSeq
	if ts.running.Set(c); ts.first() == c {
		notify(ts.earlier)
	}
}

// stop accepts nil, and a timer that is not running.
func (ts *callTimers) stop(c *callTimer) {
	if c != nil && c.seq != 0 {
		ts.running.Delete(c)
		c.seq = 0
	}
}

func (ts *callTimers) first() *callTimer {
	c, _ := ts.running.Min()
	return c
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
			sheds := make(map[admission.SheddingQuery]*admission.Shedding)
			for _, it := range ended {
				q := admission.SheddingQuery{Pool: it.flow.pool, Tenant: it.flow.tenant}
				it.call.answers[it.place].Shedding = buildShedding(st, at, w, q, sheds)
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
		c := ws.timers.first()
		switch {
		case c == nil:
			return ended, never
		case c.at > at:
			return ended, c.at.Sub(at)
		case c.item.wait.expected == c:
			ws.stopExpectingLocked(c.item.wait)
		case ws.endCallLocked(st, at, c):
			ended = append(ended, c.item)
		}
	}
	return ended, 0
}

// endCallLocked gives a timer's call the response that it is still queued, and expects the next call. It reports false
// if the call is about to get another response.
func (ws *waits) endCallLocked(st *admission.State, at admission.Instant, c *callTimer) bool {
	ws.timers.stop(c)
	it, w := c.item, c.item.wait
	shed := st.WhyWaiting(at, w.key)
	if shed == nil || w.detached || !ws.removeLocked(it) {
		return false
	}
	it.ends = true
	it.call.answers[it.place] = Answer{
		Result: &admission.AcquireResult{Decision: admission.Decision{Shed: shed}},
		Queued: true, NextDueIn: admission.Absent, Place: offLog(st),
	}
	ws.stopExpectingLocked(w)
	w.calls++
	w.expected, c.at = c, at.Add(betweenCalls)
	ws.timers.start(c)
	return true
}

func (ws *waits) stopExpectingLocked(w *wait) {
	if w.expected != nil {
		ws.timers.stop(w.expected)
		w.expected = nil
		ws.dropCallLocked(w)
	}
}
