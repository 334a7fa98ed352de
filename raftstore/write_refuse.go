package raftstore

import (
	"time"

	"github.com/admitd/admit/admission"
)

// looksInTurn limits the requests, calls or timers that a loop handles under one hold of the state's read lock, so
// that it does not delay applying the next log entry.
const looksInTurn = 64

// refuse checks n requests against the state at the given time, and calls told for each refusal or
// dry run that needs no log entry. It returns the number of those. told runs while the state is locked.
func (t *term) refuse(at admission.Instant, w admission.Wall, n int, request func(i int) Request, told func(i int, a Answer)) (refused int) {
	for i := 0; i < n; {
		if !mayBeRefused(request(i)) {
			i++
			continue
		}
		t.s.fsm.read(func(st *admission.State) {
			reports := st.Reporter(at, w)
			for end := min(i+looksInTurn, n); i < end; i++ {
				if a, stands := t.refusal(st, at, request(i), &reports); stands {
					refused++
					t.scarceUntil.Store(max(t.scarceUntil.Load(), int64(at.Add(scarceFor))))
					told(i, a)
				}
			}
		})
	}
	return refused
}

// refusal evaluates a request against st without changing it. stands is true if a is the final
// response, so that no log entry is needed.
func (t *term) refusal(st *admission.State, at admission.Instant, r Request, reports *admission.Reporter) (a Answer, stands bool) {
	a.NextDueIn, a.Place = admission.Absent, offLog(st)
	switch op := r.Op.(type) {
	case *admission.Take:
		a.Result, stands = st.DecideTake(at, op)
		if stands {
			a.Levels = st.TakeLevels(at, op)
		}
	case *admission.LeaseShare:
		a.Result, stands = st.DecideLease(at, op)
		if stands {
			a.Shedding = t.showRefused(st, at, sheddingQuery(op, a.Result, nil), reports)
		}
	case *admission.Acquire:
		if op.RequestID != "" && !r.DryRun && t.mayHaveSuccessor() {
			break
		}
		res := st.Decide(at, op)
		stands = r.DryRun || !t.mustLog(st, at, op, &res)
		if !stands {
			break
		}
		if res.Err == nil && res.Decision.Granted() && !res.Decision.Replayed {
			res.Decision.Permit.Lane, _ = st.LaneOf(op.Pool, op.Tenant, op.Category)
		}
		a.Result, a.DryRun = new(res), r.DryRun
		a.setLimits(st, at, r.limitsOf())
		q := ifKnown(res.Err, admission.SheddingQuery{Pool: op.Pool, Tenant: op.Tenant})
		a.Shedding = t.showRefused(st, at, q, reports)
	}
	return a, stands
}

// shownAgain is how long refusals reuse a pool's Shedding, unless a log entry is applied first.
// Building it is most of the cost of a refusal.
const shownAgain = 10 * time.Millisecond

// lastRefused caches the last Shedding returned to a tenant with no demand that could be held back. All such
// tenants of a pool get the same one; see State.Wants.
type lastRefused struct {
	pool  string
	shows *admission.Shedding
}

// showRefused returns the Shedding for a request that is refused without a log entry. It reuses a
// recent one where it can; see shownAgain.
func (t *term) showRefused(st *admission.State, at admission.Instant, q admission.SheddingQuery, reports *admission.Reporter) *admission.Shedding {
	if q.Pool == "" || st.Wants(q.Pool, q.Tenant) {
		return reports.Shedding(q)
	}
	last := t.lastRefused.Load()
	if last != nil && last.pool == q.Pool && last.shows.Index == st.Index() && at.Sub(last.shows.At) < shownAgain {
		return last.shows
	}
	shows := reports.Shedding(q)
	t.lastRefused.Store(&lastRefused{q.Pool, shows})
	return shows
}

// mustLog reports whether an Acquire with the predicted result res needs a log entry. A refusal
// needs one only to record Acquire.Backlog, the length of the caller's own queue. If that report is not due yet,
// mustLog clears it.
func (t *term) mustLog(st *admission.State, at admission.Instant, a *admission.Acquire, res *admission.AcquireResult) bool {
	if a.Backlog > 0 && res.Err == nil {
		lane, _ := st.LaneOf(a.Pool, a.Tenant, a.Category)
		if t.reports.beside(reportKey{a.Pool, a.Tenant, lane}, a.Backlog, at) {
			return true
		}
		a.Backlog = 0
	}
	return res.Err == nil && res.Decision.Shed == nil
}

// mayBeRefused reports whether a request is of a kind that can be refused without a log entry.
func mayBeRefused(r Request) bool {
	switch r.Op.(type) {
	case *admission.Acquire, *admission.Take, *admission.LeaseShare:
		return true
	}
	return false
}
