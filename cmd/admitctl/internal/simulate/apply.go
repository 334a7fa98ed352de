package simulate

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// call is an operation and the recipient of its result.
type call struct {
	op     admission.Op
	job    *job    // of an Acquire, Renew or Release
	worker *worker // of a NextDue
	// woken means that this is a waiting long poll, which is logged because State.PollDelay returned 0 for the
	// oldest poll of its pollGroup.
	woken bool
	// claims counts what a NextDue claimed, in lanes with a cycle limit.
	claims map[*tenantLane]int64
	// then receives the result of an operation that no worker sent.
	then func(admission.Result)
}

// grant is a permit that a log entry granted.
type grant struct {
	permit admission.Permit
	job    *job
	worker *worker
	// call is the poll that claimed it, or nil.
	call *call
	// shared is the shared call that the job is in, or nil.
	shared *sharedCall
	// amount is the grant's size in the pool's fairness unit: 1, its cost or its slot-seconds.
	amount float64
	// rateOnly means that the grant takes no slot. shadow means that only shadow mode kept it
	// from being shed, so it takes neither a slot nor tokens.
	rateOnly, shadow bool
}

// log applies the operations as one log entry.
func (r *run) log(ops ...admission.Op) []admission.Result {
	r.counts.applies++
	return r.state.Log(r.now, ops...)
}

// apply applies the calls as one log entry, together with the waiting long polls that it may serve. It then
// updates the ledgers in this order: releases and expiries, grants in the order in which they were made, and
// refusals. Without any calls, it applies a tick: a log entry that the leader writes only because time has passed.
func (r *run) apply(calls ...call) {
	for _, g := range r.groups {
		g.noteWaiting(calls)
	}
	calls = append(calls, r.attached(calls)...)
	ops := make([]admission.Op, len(calls))
	for i := range calls {
		ops[i] = calls[i].op
	}
	last, _ := r.state.Now()
	results := r.log(ops...)
	r.observePools()
	for i := range calls {
		r.settle(&calls[i], results[i])
	}
	for _, l := range r.ledgers {
		l.expire(r.state.FeatureLevel().ExpiryBudget(r.now.Sub(last), len(ops)))
		l.recheck()
	}
	ended := r.waitsEnded()
	for _, g := range r.grants(calls, results, ended) {
		r.book(g)
	}
	for i := range calls {
		r.conclude(&calls[i], results[i])
	}
	for _, end := range ended {
		r.gaveUpWaiting(end)
	}
	r.wake()
	for _, l := range r.ledgers {
		l.measure()
	}
}

// settle records the results that must be counted before the grants: new waiters, releases,
// renewals and newly scheduled jobs.
func (r *run) settle(c *call, result admission.Result) {
	if c.then != nil {
		return
	}
	switch op := c.op.(type) {
	case *admission.Acquire:
		if res := result.(*admission.AcquireResult); res.Err == nil && res.Decision.Shed == nil && !res.Decision.Granted() {
			r.asks[res.Decision.Waiter] = c.job
		}
	case *admission.Release:
		r.returned(c.job, op, result.(*admission.ReleaseResult))
	case *admission.Schedule:
		r.scheduled(op, result.(*admission.ScheduleResult))
	case *admission.Renew:
		r.renewed(c.job, result.(*admission.RenewResult))
	}
}

// grants returns the log entry's grants, in the order in which the engine made them.
func (r *run) grants(calls []call, results []admission.Result, ended []waitEnd) []*grant {
	var grants []*grant
	for i := range calls {
		c := &calls[i]
		if c.then != nil {
			continue
		}
		switch res := results[i].(type) {
		case *admission.AcquireResult:
			if res.Err == nil && res.Decision.Granted() {
				grants = append(grants, &grant{permit: res.Decision.Permit, job: c.job, shadow: res.Decision.WouldShed != nil})
			}
		case *admission.NextDueResult:
			l := r.ledger(c.op.(*admission.NextDue).Pool)
			var shared *sharedCall
			for k := range res.Claims {
				claim := &res.Claims[k]
				if !l.byName[claim.Permit.Lane].policy.Batch.Shared {
					shared = nil
				} else if claim.Batch == 0 || k == 0 || claim.Batch != res.Claims[k-1].Batch {
					shared = &sharedCall{seats: map[*tenantLane]int64{}}
				}
				l.claimedAt, c.worker.fleet.polls.claimedAt = r.now, r.now
				if l.jobs[claim.Key] == nil {
					r.err = fmt.Errorf("job %s was claimed after it had ended", claim.Key)
					continue
				}
				grants = append(grants, &grant{permit: claim.Permit, job: l.jobs[claim.Key], worker: c.worker, call: c, shared: shared})
			}
		}
	}
	for _, end := range ended {
		if end.decision.Granted() {
			grants = append(grants, &grant{permit: end.decision.Permit, job: end.job, shadow: end.decision.WouldShed != nil})
		}
	}
	slices.SortFunc(grants, func(a, b *grant) int { return cmp.Compare(a.permit.Fence, b.permit.Fence) })
	return grants
}

// book records a grant in the ledger and the fairness checks, and starts its work.
func (r *run) book(g *grant) {
	g.job.board(g.shared)
	s, u := g.job.source, g.job.usage()
	if u.rateOnly && !u.corrected() { // it has no permit
		g.job.dequeue()
		r.admitted(g.job, g.shadow)
		return
	}
	l, w := s.lane.ledger, s.want
	reply := g.job.attemptInCall()
	g.amount = l.amount(s.stream, reply.takes)
	if !g.shadow {
		if w.in != nil {
			w.in.book(w, g.amount)
		}
		r.checkOrder(g)
		r.weigh(g)
	}
	if g.call != nil {
		g.call.countClaim(w)
	}
	g.job.dequeue()
	g.job.holdLock(1)
	g.job.takeSlot(1, g.shadow)
	l.charge(u, g.shadow)
	l.countHeld(u, 1)
	w.tenant.settle()
	r.start(g, reply)
}

// countClaim counts a claim of a poll against the lane's tenant_cycle_limit.
func (c *call) countClaim(w *tenantLane) {
	limit := w.lane.policy.TenantCycleLimit
	if limit == 0 {
		return
	}
	if c.claims == nil {
		c.claims = map[*tenantLane]int64{}
	}
	c.claims[w]++
	if c.claims[w] >= limit {
		w.cycledIn = w.lane.ledger.run.state.Index()
	}
}

// conclude delivers a call's result to its callback or worker, after the grants have been
// recorded.
func (r *run) conclude(c *call, result admission.Result) {
	if c.then != nil {
		c.then(result)
		return
	}
	switch res := result.(type) {
	case *admission.AcquireResult:
		if res.Err != nil {
			r.reject(c.job, res.Err)
			return
		}
		r.answered(c.job, &res.Decision)
	case *admission.NextDueResult:
		c.worker.polled(c, res)
	}
}

// observePools updates each ledger with its pool's status after a log entry.
func (r *run) observePools() {
	for i, h := range r.state.Health(r.now, r.wall(), "") {
		r.ledgers[i].observe(&h)
		r.ledgers[i].followLimits(h.Buckets)
	}
}

// expire records the expiry of the permits in l.lost that have run out. Like the engine, it
// expires at most budget permits in one log entry.
func (l *ledger) expire(budget int) {
	for range budget {
		if len(l.lost) == 0 || l.lost[0].expires > l.run.now {
			return
		}
		h := l.lost[0]
		l.lost = l.lost[1:]
		h.lapse()
		h.end()
		if h.held() {
			l.run.timedOut(h)
		} else {
			h.job.expired()
		}
	}
}

// lose records that a permit's holder has crashed. The permit stays live until it expires.
func (l *ledger) lose(h *hold) {
	l.run.counts.lost++
	h.job.source.lost++
	h.job.lostAt = l.run.now
	l.awaitExpiry(h)
}

// awaitExpiry records that a permit will be neither renewed nor released.
func (l *ledger) awaitExpiry(h *hold) {
	if h.expiring {
		return
	}
	h.expiring = true
	i, _ := slices.BinarySearchFunc(l.lost, h, (*hold).compare)
	l.lost = slices.Insert(l.lost, i, h)
}

func (h *hold) compare(o *hold) int {
	return cmp.Or(
		cmp.Compare(h.expires, o.expires),
		cmp.Compare(h.token.Index, o.token.Index),
		cmp.Compare(h.token.Position, o.token.Position),
	)
}

// durations is a sample of times. quantile sorts it in place.
type durations []time.Duration

// quantile returns the q-quantile, or 0 if d is empty.
func (d durations) quantile(q float64) time.Duration {
	if len(d) == 0 {
		return 0
	}
	slices.Sort(d)
	return d[quantileIndex(q, len(d))]
}

// quantileIndex returns the position of the q-quantile among n sorted values.
func quantileIndex(q float64, n int) int {
	i := int(q*float64(n)+0.999999) - 1
	return max(min(i, n-1), 0)
}
