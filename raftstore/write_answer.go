package raftstore

import "github.com/admitd/admit/admission"

// answer responds to the callers of a log entry that this term proposed, right after it was
// applied. The caller must hold the state's read lock.
func (t *term) answer(st *admission.State, reports *admission.Reporter, p *proposal, e admission.Entry, results []admission.Result) {
	at, _ := st.Now()
	for i, it := range p.items {
		result := results[i]
		if key := queuedWaiterKey(result); key != (admission.WaiterKey{}) {
			it.call.beginWait()
			t.waits.queued(it.listener, key, st.WaitEnds(key))
			continue
		}
		place := Place{Index: e.Index, Position: i}
		var parts []Place
		if it.whole != nil {
			result = it.whole.add(it.offset, result.(*admission.ScheduleResult), place)
			if result == nil {
				it.call.finish()
				continue
			}
			parts = it.whole.places
		}
		a := &it.call.answers[it.place]
		*a = Answer{Result: result, NextDueIn: admission.Absent, Place: place, Parts: parts}
		if n, ok := e.Ops[i].(*admission.NextDue); ok {
			a.NextDueIn = st.NextDueIn(n.Pool, e.W)
		}
		switch op := e.Ops[i].(type) {
		case *admission.Take:
			a.Levels = st.TakeLevels(at, op)
		case *admission.LeaseShare:
			a.Limits = st.ShareLevels(at, op)
		}
		a.setLimits(st, at, it.limitsOf)
		a.Shedding = reports.Shedding(sheddingQuery(e.Ops[i], result, it))
		it.call.finish()
	}
}

// queuedWaiterKey returns the waiter key if r is the result of a queued Acquire, and zero otherwise.
func queuedWaiterKey(r admission.Result) admission.WaiterKey {
	if r, ok := r.(*admission.AcquireResult); ok && r.Err == nil {
		return r.Decision.Waiter
	}
	return admission.WaiterKey{}
}

// sheddingQuery returns the query for the Shedding that accompanies a result. A query without a
// pool means that the response has none.
func sheddingQuery(op admission.Op, result admission.Result, it *item) admission.SheddingQuery {
	switch r := result.(type) {
	case *admission.AcquireResult:
		a := op.(*admission.Acquire)
		return ifKnown(r.Err, admission.SheddingQuery{Pool: a.Pool, Tenant: a.Tenant})
	case *admission.LeaseShareResult:
		l := op.(*admission.LeaseShare)
		return ifKnown(r.Err, admission.SheddingQuery{Pool: l.Pool, Tenant: l.Tenant})
	case *admission.ReportResult:
		d := op.(*admission.ReportDemand)
		return ifKnown(r.Err, admission.SheddingQuery{Pool: d.Pool, Tenant: d.Tenant})
	case *admission.NextDueResult:
		n := op.(*admission.NextDue)
		return ifKnown(r.Err, admission.SheddingQuery{Pool: n.Pool, HeldRows: it.heldRows, Call: r})
	case *admission.RenewResult:
		return admission.SheddingQuery{Pool: r.Pool, Tenant: r.Tenant}
	case *admission.ReleaseResult:
		return admission.SheddingQuery{Pool: r.Pool, Tenant: r.Tenant}
	case *admission.PublishResult:
		return ifKnown(r.Err, admission.SheddingQuery{Pool: it.flow.pool, Tenant: it.flow.tenant})
	case *admission.ScheduleResult:
		return ifKnown(r.Err, admission.SheddingQuery{Pool: it.flow.pool, Tenant: it.flow.tenant})
	}
	return admission.SheddingQuery{}
}

// ifKnown returns q, or the zero query if err says that the pool does not exist or has moved.
func ifKnown(err *admission.Error, q admission.SheddingQuery) admission.SheddingQuery {
	if err != nil && (err.Reason == admission.PoolNotFound || err.Reason == admission.PoolMoved) {
		return admission.SheddingQuery{}
	}
	return q
}

// add merges the result of one part of a split Schedule, whose jobs start at offset. It returns the combined result
// after the last part, and nil before that.
func (w *wholeSchedule) add(offset int, part *admission.ScheduleResult, at Place) admission.Result {
	w.places = append(w.places, at)
	w.left--
	if part.Err != nil {
		w.failed++
		w.result.Err = part.Err
	} else {
		copy(w.result.Jobs[offset:], part.Jobs)
	}
	if w.left > 0 {
		return nil
	}
	if w.failed == w.parts {
		w.result.Jobs = nil
		return &w.result
	}
	w.fillErrors()
	return &w.result
}

// fillErrors moves a failed part's error to each job that has no result. Some parts of a Schedule can fail while
// others succeed, for example if the pool was created or deleted between them.
func (w *wholeSchedule) fillErrors() {
	for i := range w.result.Jobs {
		if e := &w.result.Jobs[i]; e.Status == 0 {
			*e = admission.ScheduledJob{Status: admission.ScheduleError, Err: w.result.Err}
		}
	}
	w.result.Err = nil
}

// limitsQuery selects when the response to an Acquire includes Answer.Limits: on a grant, on a
// shed, or both. The zero value means never.
type limitsQuery struct {
	op                *admission.Acquire
	ifGranted, ifShed bool
}

func (r Request) limitsOf() limitsQuery {
	op, _ := r.Op.(*admission.Acquire)
	return limitsQuery{op, r.ReportLimits, r.ExplainDenial}
}

// setLimits fills in a.Limits and a.Explained, if q asks for them for this result.
func (a *Answer) setLimits(st *admission.State, at admission.Instant, q limitsQuery) {
	res, ok := a.Result.(*admission.AcquireResult)
	a.Explained = q.ifShed && ok && res.Decision.Shed != nil
	if a.Explained || (q.ifGranted && ok && granted(*a)) {
		a.Limits = st.GrantLevels(at, q.op)
	}
}
