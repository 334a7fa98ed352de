package scenario

import (
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/simleader"
)

func (r *run) acquire(c *call, s scope, o *outcome) {
	op := &admission.Acquire{
		Pool:      s.expand(c.texts["pool"]),
		Tenant:    s.expand(c.texts["tenant"]),
		Category:  s.expand(c.texts["category"]),
		Cost:      c.number("cost", 1),
		Costs:     c.amounts["costs"],
		Keys:      s.keys(c.keys),
		TTL:       c.durations["ttl"],
		MaxWait:   c.durations["max_wait"],
		LockKey:   s.expand(c.texts["lock_key"]),
		DedupeKey: s.expand(c.texts["dedupe_key"]),
		RequestID: s.expand(c.texts["request_id"]),
		RateOnly:  c.flags["rate_only"],
		Settle:    c.flags["settle"],
		Backlog:   c.number("backlog", 0),
		MaxHold:   c.durations["max_hold"],
		WorkerID:  s.expand(c.texts["worker_id"]),
		Nonce:     r.nextNonce(),
	}
	o.pool = op.Pool
	res := r.apply(op).(*admission.AcquireResult)
	if o.refuse(res.Err) {
		return
	}
	o.decided(&res.Decision)
	if c.flags["report_limits"] && res.Decision.Granted() {
		o.limits = r.state.GrantLevels(r.now, op)
	}
	name := s.expand(c.texts["as"])
	switch {
	case res.Decision.Waiter != admission.WaiterKey{}:
		r.waits[res.Decision.Waiter] = name
	case name != "" && res.Decision.Shed == nil:
		r.permits[name] = res.Decision.Permit
	}
}

func (r *run) reportDemand(c *call, s scope, o *outcome) {
	op := &admission.ReportDemand{
		Pool:     s.expand(c.texts["pool"]),
		Tenant:   s.expand(c.texts["tenant"]),
		Category: s.expand(c.texts["category"]),
		Backlog:  c.number("backlog", 0),
		TTL:      c.durations["ttl"],
	}
	o.pool = op.Pool
	o.refuse(r.apply(op).(*admission.ReportResult).Err)
}

func (r *run) nextDue(c *call, s scope, o *outcome) {
	op := &admission.NextDue{
		Pool:       s.expand(c.texts["pool"]),
		MaxItems:   int(c.number("max_items", 1)),
		TTL:        c.durations["ttl"],
		Tenant:     s.expand(c.texts["tenant"]),
		LaneLimits: c.limits,
		Node:       c.node,
		Batch:      c.batch,
		MaxHold:    c.durations["max_hold"],
		WorkerID:   s.expand(c.texts["worker_id"]),
		RequestID:  s.expand(c.texts["request_id"]),
		Nonce:      r.nextNonce(),
	}
	for _, lane := range c.lists["lanes"] {
		op.Lanes = append(op.Lanes, s.expand(lane))
	}
	for _, category := range c.lists["categories"] {
		op.Categories = append(op.Categories, s.expand(category))
	}
	if _, sized := c.numbers["max_items"]; op.Batch && !sized {
		r.state.SizePoll(op)
	}
	o.pool = op.Pool
	res := r.apply(op).(*admission.NextDueResult)
	o.lastCall = res
	o.nextDueIn = admission.Absent
	if o.refuse(res.Err) {
		return
	}
	o.nextDueIn = r.state.NextDueIn(op.Pool, r.wall())
	if res.Replayed {
		o.replayed++
	}
	for i := range res.Claims {
		claim := &res.Claims[i]
		o.claimed(claim, res.Replayed)
		if name := c.texts["as"]; name != "" {
			r.permits[s.expand(name)+"."+claim.Key] = claim.Permit
		}
	}
}

func (r *run) schedule(c *call, s scope, o *outcome) {
	spec := admission.JobSpec{
		Tenant:      s.expand(c.texts["tenant"]),
		Key:         s.expand(c.texts["key"]),
		Category:    s.expand(c.texts["category"]),
		Route:       s.expand(c.texts["route"]),
		Group:       s.expand(c.texts["group"]),
		DueIn:       c.durations["due_in"],
		Relative:    true,
		Every:       c.durations["every"],
		Cadence:     s.expand(c.texts["cadence"]),
		MaxAttempts: int32(c.number("max_attempts", 0)),
		Dedupe:      c.flags["dedupe"],
		Cost:        c.numbers["cost"],
		Costs:       c.amounts["costs"],
		DeadlineAt:  c.times["deadline_at"],
		DeadlineIn:  c.durations["deadline_in"],
		LockKey:     s.expand(c.texts["lock_key"]),
		Keys:        s.keys(c.keys),
		Ordered:     c.flags["ordered"],
		MaxHold:     c.durations["max_hold"],

		CatchUpLatest: c.texts["catch_up"] == "LATEST",
	}
	if rerun, set := c.flags["rerun"]; set && !spec.Dedupe && spec.Every == 0 && spec.Cadence == "" {
		spec.NoRerun = !rerun
	}
	o.pool = s.expand(c.texts["pool"])
	op := &admission.Schedule{Pool: o.pool, Jobs: []admission.JobSpec{spec}, RequestID: s.expand(c.texts["request_id"])}
	res := r.apply(op).(*admission.ScheduleResult)
	if o.refuse(res.Err) || o.refuse(res.Jobs[0].Err) {
		return
	}
	if row := res.Jobs[0]; row.Status == admission.ScheduleShed {
		o.refusal, o.message = row.Reason.String(), "the job was shed"
	}
}

func (r *run) unschedule(c *call, s scope, o *outcome) {
	o.pool = s.expand(c.texts["pool"])
	op := admission.Unschedule{Pool: o.pool, Tenant: s.expand(c.texts["tenant"]), Key: s.expand(c.texts["key"])}
	o.refuse(r.apply(op).(*admission.UnscheduleResult).Err)
}

func (r *run) runNow(c *call, s scope, o *outcome) {
	o.pool = s.expand(c.texts["pool"])
	op := &admission.RunNow{Pool: o.pool, Tenant: s.expand(c.texts["tenant"]), Key: s.expand(c.texts["key"])}
	o.refuse(r.apply(op).(*admission.RunNowResult).Err)
}

func (r *run) redrive(c *call, s scope, o *outcome) {
	o.pool = s.expand(c.texts["pool"])
	filter := admission.DeadFilter{FailureCode: s.expand(c.texts["failure_code"])}
	res := r.apply(&admission.Redrive{Pool: o.pool, Filter: filter, Limit: admission.MaxRedrive}).(*admission.DeadResult)
	o.redriven += int64(res.Count)
	o.refuse(res.Err)
}

// explain records why a job has not been claimed.
func (r *run) explain(c *call, s scope, o *outcome) {
	r.look(c, s, o)
	q := &admission.ExplainQuery{Key: s.expand(c.texts["key"])}
	q.Request.Pool, q.Request.Tenant = o.pool, s.expand(c.texts["tenant"])
	if e, err := r.state.Explain(r.now, r.wall(), q); !o.refuse(err) {
		o.lastShed, o.waitsFor = e.Shed, e.Job.WaitsFor
	}
}

func (r *run) renew(c *call, s scope, o *outcome) {
	permit, ok := r.permit(c, s, o)
	if !ok {
		return
	}
	res := r.apply(&admission.Renew{Tokens: []admission.Token{permit.Token}, TTL: c.durations["ttl"]}).(*admission.RenewResult)
	o.leases = append(o.leases, res.Renewals[0].Result)
	o.atMaxHold, o.loss = res.Renewals[0].AtMaxHold, res.Renewals[0].Loss
}

func (r *run) release(c *call, s scope, o *outcome) {
	permit, ok := r.permit(c, s, o)
	if !ok {
		return
	}
	op := &admission.Release{
		Token:       permit.Token,
		Outcome:     admission.OutcomeDone,
		Miss:        c.texts["result"] == "miss",
		ActualCost:  c.number("actual_cost", admission.Absent),
		RetryAfter:  admission.Absent,
		Bucket:      s.expand(c.texts["bucket"]),
		TenantOnly:  c.flags["tenant_only"],
		Unbilled:    c.flags["unbilled"],
		Overloaded:  c.flags["overloaded"],
		ActualCosts: c.amounts["actual_costs"],
		Observed:    c.amounts["observed"],
		FailureCode: s.expand(c.texts["failure_code"]),
	}
	if name := c.texts["outcome"]; name != "" {
		op.Outcome = outcomes[name]
	}
	if d, ok := c.durations["retry_after"]; ok {
		op.RetryAfter = d
	}
	op.NextRunAt, op.NextRunIn = c.times["next_run_at"], c.durations["next_run_in"]
	if d, ok := c.durations["next_run_in"]; ok && d == 0 {
		op.NextRunAt = admission.NextRunNow
	}
	res := r.apply(op).(*admission.ReleaseResult)
	if !o.refuse(res.Err) {
		o.leases = append(o.leases, res.Result)
		o.bucketIgnored, o.loss = res.BucketIgnored, res.Loss
	}
}

// permit returns the permit that the call names.
func (r *run) permit(c *call, s scope, o *outcome) (admission.Permit, bool) {
	name := s.expand(c.texts["permit"])
	permit, ok := r.permits[name]
	if !ok {
		o.fail(fmt.Sprintf("a permit called %q", name), "none")
	}
	return permit, ok
}

func (r *run) pause(c *call, s scope, o *outcome) { r.setPause(c, s, o, false) }

func (r *run) resume(c *call, s scope, o *outcome) { r.setPause(c, s, o, true) }

func (r *run) setPause(c *call, s scope, o *outcome, resume bool) {
	op := admission.Pause{Pool: s.expand(c.texts["pool"]), Resume: resume}
	for _, t := range targets {
		if name, given := c.texts[t.field]; given {
			op.Kind, op.Name = t.kind, s.expand(name)
		}
	}
	if value, given := c.texts["key"]; given {
		op.Kind, op.Value = admission.TargetKey, s.expand(value)
	}
	if op.Kind == admission.TargetGroup || op.Kind == admission.TargetKey {
		op.Tenant = s.expand(c.texts["tenant"])
	}
	o.pool = op.Pool
	o.refuse(r.apply(op).(*admission.PauseResult).Err)
}

// creditBucket runs credit_bucket and reset_bucket. Without a tokens field, it fills
// the bucket.
func (r *run) creditBucket(c *call, s scope, o *outcome) {
	o.pool = s.expand(c.texts["pool"])
	res := r.apply(&admission.CreditBucket{
		Pool: o.pool, Bucket: s.expand(c.texts["bucket"]), Tenant: s.expand(c.texts["tenant"]), Key: s.expand(c.texts["key"]),
		Tokens: c.numbers["tokens"], Fill: c.numbers["tokens"] == 0,
	}).(*admission.CreditResult)
	o.returned += res.Returned
	o.refuse(res.Err)
}

func (r *run) applyPolicy(c *call, _ scope, o *outcome) {
	if c.policy.invalid {
		o.refusal, o.message = string(admission.PolicyInvalid), "the policy is invalid"
		return
	}
	op := admission.ApplyPolicy{Policy: c.policy.core, ExpectedRevision: admission.AnyRevision, Force: c.force}
	o.refuse(policy.Refusal(r.apply(op).(*admission.PolicyResult)))
}

func (r *run) updateTenant(c *call, s scope, o *outcome) {
	o.pool = s.expand(c.texts["pool"])
	op := &admission.UpdateTenant{Pool: o.pool, Clear: c.lists["clear"], Tenant: admission.TenantPolicy{
		ID: s.expand(c.texts["tenant"]), Weight: c.numbers["weight"], MaxActive: c.numbers["max_active"], Lane: s.expand(c.texts["lane"]),
		Plan: s.expand(c.texts["plan"]),
	}}
	if n, given := c.numbers["preferred_active"]; given {
		op.Tenant.PreferredActive = &n
	}
	o.refuse(r.apply(op).(*admission.PutTenantsResult).Err)
}

func (r *run) deleteTenant(c *call, s scope, o *outcome) {
	o.pool = s.expand(c.texts["pool"])
	o.refuse(r.apply(&admission.DeleteTenant{Pool: o.pool, Tenant: s.expand(c.texts["tenant"])}).(*admission.DeleteTenantResult).Err)
}

func (r *run) tick(*call, scope, *outcome) { r.apply() }

func (r *run) newLeader(c *call, _ scope, _ *outcome) {
	gap := c.durations["gap"]
	r.apply(admission.TermStart{Gap: gap})
	r.now = min(r.now.Add(gap), latest)
}

// setClock steps the wall clock, forward or back. No time passes.
func (r *run) setClock(c *call, _ scope, _ *outcome) {
	r.state.Origin = c.times["to"].Add(-time.Duration(r.now))
	r.apply()
}

// restore replaces the state with one restored from its snapshot, and checks that their
// digests match.
func (r *run) restore(_ *call, _ scope, o *outcome) {
	image := r.state.Snapshot()
	restored, err := simleader.Restored(image)
	if err != nil {
		o.fail("a snapshot that restores", err.Error())
		return
	}
	if got, want := restored.Snapshot().Digest(), image.Digest(); got != want {
		o.fail(fmt.Sprintf("digest %x", want), fmt.Sprintf("%x after the restore", got))
		return
	}
	r.state.State = restored
}

// look applies an empty log entry to bring the state up to the current time. The step's
// expectations then read the state.
func (r *run) look(c *call, s scope, o *outcome) {
	o.pool = s.expand(c.texts["pool"])
	r.apply()
}

func (c *call) number(name string, absent int64) int64 {
	if n, ok := c.numbers[name]; ok {
		return n
	}
	return absent
}

func roundUp(d time.Duration) time.Duration {
	if d == admission.Absent {
		return d
	}
	return (d + time.Millisecond - 1) / time.Millisecond * time.Millisecond
}
