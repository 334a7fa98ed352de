package convert

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func ReadAcquire(in *admitv1.AcquireRequest) (raftstore.Request, error) {
	c := NewChecker()
	return c.acquireRequest(in), c.Err()
}

func (c Checker) acquireRequest(in *admitv1.AcquireRequest) raftstore.Request {
	op := c.acquire(in)
	req := raftstore.Request{Op: op, DryRun: in.GetDryRun(), ReportLimits: in.GetReportLimits(), ExplainDenial: in.GetExplainDenial()}
	if total := c.duration("total_wait", in.GetTotalWait(), 0, MaxDelay, 0); total > max(op.MaxWait, 0) {
		if op.RequestID == "" {
			c.Fail("total_wait", "requires request_id, by which the next call finds the request; set request_id or omit total_wait")
		}
		req.CallWait, op.MaxWait = max(op.MaxWait, time.Nanosecond), total
	}
	if grants := in.GetEarlierGrants(); len(grants) > 0 && c.Count("earlier_grants", len(grants), maxEarlierGrants) {
		for i, grant := range grants {
			req.Earlier = append(req.Earlier, c.In("earlier_grants", i).earlierGrant(grant))
		}
	}
	return req
}

const maxEarlierGrants = 8

func (c Checker) earlierGrant(in *admitv1.EarlierGrant) admission.Acquire {
	return admission.Acquire{
		Category: c.text("category", in.GetCategory(), maxLabelBytes),
		Cost:     c.cost("cost", in.Cost, false),
		Costs:    c.amounts("costs", in.GetCosts()),
		Keys:     c.keys("keys", in.GetKeys()),
		RateOnly: in.GetRateOnly(),
	}
}

func (c Checker) acquire(in *admitv1.AcquireRequest) *admission.Acquire {
	op := &admission.Acquire{
		Pool:      c.name("pool", in.GetPool()),
		Tenant:    c.tenant("tenant", in.GetTenant()),
		Category:  c.text("category", in.GetCategory(), maxLabelBytes),
		Cost:      c.cost("cost", in.Cost, in.GetDryRun()),
		Costs:     c.amounts("costs", in.GetCosts()),
		Keys:      c.keys("keys", in.GetKeys()),
		TTL:       c.ttl("ttl", in.GetTtl()),
		MaxHold:   c.maxHold("max_hold", in.GetMaxHold()),
		MaxWait:   c.duration("max_wait", in.GetMaxWait(), 0, maxWait, 0),
		LockKey:   c.optional(c.label, "lock_key", in.GetLockKey()),
		DedupeKey: c.optional(c.label, "dedupe_key", in.GetDedupeKey()),
		RequestID: c.text("request_id", in.GetRequestId(), maxRequestID),
		IssuedAt:  c.issued("issued_at", in.GetIssuedAt()),
		RateOnly:  in.GetRateOnly(),
		Settle:    in.GetSettle(),
		Backlog:   c.Between("backlog", in.GetBacklog(), 0, MaxCost),
		WorkerID:  c.text("worker_id", in.GetWorkerId(), maxLabelBytes),

		CostIfLost:  c.Between("cost_if_lost", in.GetCostIfLost(), 0, MaxCost),
		CostsIfLost: c.amounts("costs_if_lost", in.GetCostsIfLost()),
	}
	op.ReleaseOptional = in.GetReleaseOptional() && op.Settle
	if in.GetReleaseOptional() && !op.RateOnly {
		c.Fail("release_optional", "requires rate_only; set rate_only or omit release_optional")
	}
	if percent := in.GetRatePercent(); percent != 0 {
		op.RatePercent = int32(c.Between("rate_percent", int64(percent), 100, 10_000))
	}
	c.lease(op)
	return op
}

// lease checks settle, lock_key and dedupe_key against rate_only. A lock or dedupe key needs a permit that is held
// until its release, and a rate-only request gets such a permit only with settle.
func (c Checker) lease(op *admission.Acquire) {
	switch {
	case op.Settle && !op.RateOnly:
		c.Fail("settle", "requires rate_only; set rate_only or omit settle")
	case op.RateOnly && !op.Settle && op.LockKey != "":
		c.Fail("lock_key", "requires settle when rate_only is set; set settle or omit lock_key")
	case op.RateOnly && !op.Settle && op.DedupeKey != "":
		c.Fail("dedupe_key", "requires settle when rate_only is set; set settle or omit dedupe_key")
	}
}

func ReadBatchAcquire(in *admitv1.BatchAcquireRequest) ([]raftstore.Request, error) {
	c := NewChecker()
	if !c.Count("requests", len(in.GetRequests()), MaxItems) {
		return nil, c.Err()
	}
	reqs := make([]raftstore.Request, len(in.GetRequests()))
	for i, r := range in.GetRequests() {
		reqs[i] = c.In("requests", i).acquireRequest(r)
	}
	return reqs, c.Err()
}

func ReadReportDemand(in *admitv1.ReportDemandRequest) (*admission.ReportDemand, error) {
	c := NewChecker()
	op := &admission.ReportDemand{
		Pool:     c.name("pool", in.GetPool()),
		Tenant:   c.tenant("tenant", in.GetTenant()),
		Category: c.text("category", in.GetCategory(), maxLabelBytes),
		Backlog:  c.Between("backlog", in.GetBacklog(), 0, MaxCost),
		TTL:      c.duration("ttl", in.GetTtl(), minReport, maxReport, 0),
	}
	return op, c.Err()
}

func ReadRenew(in *admitv1.RenewRequest) (*admission.Renew, error) {
	c := NewChecker()
	if !c.Count("tokens", len(in.GetTokens()), MaxItems) {
		return nil, c.Err()
	}
	op := &admission.Renew{
		Tokens: make([]admission.Token, len(in.GetTokens())),
		TTL:    c.ttl("ttl", in.GetTtl()),
		Cost:   c.Between("cost", in.GetCost(), 0, MaxCost),
		Costs:  c.amounts("costs", in.GetCosts()),

		UntilReleased: in.GetUntilReleased(),
		CostIfLost:    c.Between("cost_if_lost", in.GetCostIfLost(), 0, MaxCost),
		CostsIfLost:   c.amounts("costs_if_lost", in.GetCostsIfLost()),
		LedgerKeys:    c.keys("ledger_keys", in.GetLedgerKeys()),
	}
	if len(op.Tokens) > 1 && (op.Cost != 0 || op.Costs != "") {
		c.Fail("tokens", "has %d tokens, and cost or costs allow only one; send a call for each permit", len(op.Tokens))
	}
	if len(op.Tokens) > 1 && (op.CostIfLost != 0 || op.CostsIfLost != "" || op.LedgerKeys != "") {
		c.Fail("tokens", "has %d tokens, and cost_if_lost, costs_if_lost or ledger_keys allow only one; send a call for each permit", len(op.Tokens))
	}
	for i, t := range in.GetTokens() {
		op.Tokens[i] = c.token("tokens["+strconv.Itoa(i)+"]", t)
	}
	return op, c.Err()
}

func ReadRelease(in *admitv1.ReleaseRequest) (*admission.Release, error) {
	c := NewChecker()
	return c.release(in), c.Err()
}

func ReadBatchRelease(in *admitv1.BatchReleaseRequest) ([]raftstore.Request, error) {
	c := NewChecker()
	if !c.Count("requests", len(in.GetRequests()), MaxItems) {
		return nil, c.Err()
	}
	reqs := make([]raftstore.Request, len(in.GetRequests()))
	for i, r := range in.GetRequests() {
		reqs[i].Op = c.In("requests", i).release(r)
	}
	return reqs, c.Err()
}

func (c Checker) stopReason(in *admitv1.ReleaseRequest) admission.StopReason {
	reason := slices.Index(stopReasons, in.GetStopReason())
	switch {
	case reason < 0:
		c.Fail("stop_reason", "unknown value %d; use CANCELLED, MAX_HOLD, SHUTDOWN or UNCONFIRMED", in.GetStopReason())
	case reason > 0 && in.GetOutcome() != admitv1.Outcome_OUTCOME_FAILED:
		c.Fail("stop_reason", "requires outcome FAILED, got %s; omit it or change the outcome", in.GetOutcome())
	case in.GetKeepAttempt() && in.GetOutcome() != admitv1.Outcome_OUTCOME_NOT_STARTED:
		c.Fail("keep_attempt", "requires outcome NOT_STARTED, got %s; omit it or change the outcome", in.GetOutcome())
	case in.GetKeepAttempt():
		return admission.StopShutdown // this undoes the claim, so the attempt is not counted
	}
	return admission.StopReason(reason)
}

func (c Checker) release(in *admitv1.ReleaseRequest) *admission.Release {
	op := &admission.Release{
		Token:       c.token("token", in.GetToken()),
		Outcome:     c.outcome("outcome", in.GetOutcome()),
		ActualCost:  admission.Absent,
		RetryAfter:  c.duration("retry_after", in.GetRetryAfter(), 0, MaxDelay, admission.Absent),
		Bucket:      throttledBucket(in.GetBucket()),
		TenantOnly:  in.GetTenantOnly(),
		Unbilled:    in.GetUnbilled(),
		Overloaded:  in.GetOverloaded(),
		Estimated:   in.GetEstimated(),
		Amend:       in.GetAmend(),
		Stopped:     c.stopReason(in),
		ShareGrants: c.Between("share_grants", in.GetShareGrants(), 0, admission.MaxTokens),

		ActualCosts: c.amounts("actual_costs", in.GetActualCosts()),
		Observed:    c.amounts("observed", in.GetObserved()),
		LedgerKeys:  c.keys("ledger_keys", in.GetLedgerKeys()),
	}
	if in.ActualCost != nil {
		op.ActualCost = c.Between("actual_cost", in.GetActualCost(), 0, MaxCost)
	}
	op.FailureCode = c.optional(c.code, "failure_code", in.GetFailureCode())
	switch {
	case op.FailureCode != "" && (op.Outcome == admission.OutcomeDone || op.Outcome == admission.OutcomeSnoozed):
		c.Fail("failure_code", "requires an outcome other than DONE or SNOOZED; omit it or set the outcome to FAILED")
	case strings.HasPrefix(op.FailureCode, admission.ReservedFailurePrefix):
		c.Fail("failure_code", "%q begins with %q, which is reserved; use another code", op.FailureCode, admission.ReservedFailurePrefix)
	}
	c.nextRun(in, op)
	op.Miss = c.finding("result", in.GetResult())
	if in.GetResult() != admitv1.Finding_FINDING_UNSPECIFIED && op.Outcome != admission.OutcomeDone {
		c.Fail("result", "requires outcome DONE, got %s; omit it or change the outcome", in.GetOutcome())
	}
	if op.Outcome != admission.OutcomeThrottled {
		if in.GetRetryAfter() != nil {
			c.Fail("retry_after", "requires outcome THROTTLED, got %s; omit it or change the outcome", in.GetOutcome())
		}
		if in.GetBucket() != "" {
			c.Fail("bucket", "requires outcome THROTTLED, got %s; omit it or change the outcome", in.GetOutcome())
		}
	}
	return op
}

// nextRun sets the next run of a release whose outcome is set.
func (c Checker) nextRun(in *admitv1.ReleaseRequest, op *admission.Release) {
	field := "next_run_in"
	switch next := in.GetNextRun().(type) {
	case nil:
		if op.Outcome == admission.OutcomeSnoozed {
			c.Fail(field, "is required with outcome SNOOZED; set it or next_run_at")
		}
		return
	case *admitv1.ReleaseRequest_NextRunAt:
		field = "next_run_at"
		op.NextRunAt = c.wall(field, next.NextRunAt)
	case *admitv1.ReleaseRequest_NextRunIn:
		op.NextRunIn = c.duration(field, next.NextRunIn, 0, MaxDelay, 0)
	}
	if op.NextRunAt <= 0 && op.NextRunIn == 0 {
		op.NextRunAt = admission.NextRunNow
	}
	if op.Outcome != admission.OutcomeDone && op.Outcome != admission.OutcomeSnoozed && op.Outcome != admission.OutcomeNotStarted {
		c.Fail(field, "requires outcome DONE, SNOOZED or NOT_STARTED, got %s; omit it or change the outcome", in.GetOutcome())
	}
}

// throttledBucket returns the bucket that a release names. A malformed name becomes one that no bucket has, so that it is
// ignored like any other wrong name. Refusing it would leave the permit to expire.
func throttledBucket(name string) string {
	malformed := func(r rune) bool { return !isNameRune(r) }
	if len(name) > maxName || strings.ContainsFunc(name, malformed) {
		return "?"
	}
	return name
}

// finding validates f, and reports whether it is FINDING_MISS.
func (c Checker) finding(field string, f admitv1.Finding) (miss bool) {
	switch f {
	case admitv1.Finding_FINDING_UNSPECIFIED, admitv1.Finding_FINDING_HIT, admitv1.Finding_FINDING_MISS:
		return f == admitv1.Finding_FINDING_MISS
	}
	c.Fail(field, "is %d, must be a value of the Finding enum", int32(f))
	return false
}

func (c Checker) outcome(field string, o admitv1.Outcome) admission.Outcome {
	switch o {
	case admitv1.Outcome_OUTCOME_UNSPECIFIED, admitv1.Outcome_OUTCOME_DONE:
		return admission.OutcomeDone
	case admitv1.Outcome_OUTCOME_FAILED:
		return admission.OutcomeFailed
	case admitv1.Outcome_OUTCOME_THROTTLED:
		return admission.OutcomeThrottled
	case admitv1.Outcome_OUTCOME_NOT_STARTED:
		return admission.OutcomeNotStarted
	case admitv1.Outcome_OUTCOME_DEAD:
		return admission.OutcomeDead
	case admitv1.Outcome_OUTCOME_SNOOZED:
		return admission.OutcomeSnoozed
	case admitv1.Outcome_OUTCOME_DEADLINE_EXCEEDED, admitv1.Outcome_OUTCOME_NEVER_GRANTABLE:
		c.Fail(field, "is %s, which appears only in a job's history; use FAILED or DEAD", o)
		return admission.OutcomeDone
	default:
		c.Fail(field, "is %d, must be a value of the Outcome enum", int32(o))
		return admission.OutcomeDone
	}
}

// ReadNextDue returns the poll and its max_wait. The store shortens the wait to
// fit the call's deadline.
func ReadNextDue(in *admitv1.NextDueRequest) (raftstore.Request, time.Duration, error) {
	c := NewChecker()
	op := &admission.NextDue{
		Pool:      c.name("pool", in.GetPool()),
		MaxItems:  c.orDefault("max_items", in.GetMaxItems(), MaxItems, 1),
		TTL:       c.ttl("ttl", in.GetTtl()),
		WorkerID:  c.text("worker_id", in.GetWorkerId(), maxLabelBytes),
		RequestID: c.text("request_id", in.GetRequestId(), maxRequestID),
		Lanes:     c.lanes("lanes", in.GetLanes()),
		Tenant:    c.optional(c.tenant, "tenant", in.GetTenant()),
	}
	op.LaneLimits = c.laneLimits("lane_limits", in.GetLaneLimits())
	op.Categories = c.categories("categories", in.GetCategories())
	op.Batch = in.GetBatch()
	op.MaxHold = c.maxHold("max_hold", in.GetMaxHold())
	op.Node = c.node("node", in.GetNode())
	wait := c.duration("max_wait", in.GetMaxWait(), 0, maxWait, 0)
	held := c.orDefault("held_rows", in.GetHeldRows(), MaxItems, DefaultHeld)
	return raftstore.Request{Op: op, HeldRows: held}, wait, c.Err()
}

func (c Checker) lanes(field string, lanes []string) []string {
	if len(lanes) > admission.MaxLanes {
		c.Fail(field, "has %d items, a pool has at most %d lanes", len(lanes), admission.MaxLanes)
		return nil
	}
	for i, l := range lanes {
		c.name(field+"["+strconv.Itoa(i)+"]", l)
	}
	return lanes
}

// categories returns them sorted and without repeats, so that equal polls wait in one group.
func (c Checker) categories(field string, categories []string) []string {
	if len(categories) > admission.MaxWorkerCategories {
		c.Fail(field, "has %d items, a pool has at most %d worker_categories", len(categories), admission.MaxWorkerCategories)
		return nil
	}
	for i, category := range categories {
		c.code(field+"["+strconv.Itoa(i)+"]", category)
	}
	return slices.Compact(slices.Sorted(slices.Values(categories)))
}

func (c Checker) laneLimits(field string, limits map[string]int64) map[string]int64 {
	if len(limits) > admission.MaxLanes {
		c.Fail(field, "has %d items, a pool has at most %d lanes", len(limits), admission.MaxLanes)
		return nil
	}
	for _, lane := range slices.Sorted(maps.Keys(limits)) {
		at := field + "[" + c.name(field, lane) + "]"
		c.Between(at, limits[lane], 0, MaxItems)
	}
	return limits
}

// node validates a NodeShare, by which a machine limits itself to the fraction owned/total: of each tenant's
// max_active in a NextDue, or of the tokens that may be leased in a LeaseShare.
func (c Checker) node(field string, n *admitv1.NodeShare) admission.Node {
	if n == nil {
		return admission.Node{}
	}
	if n.GetId() == "" {
		c.Fail(field+".id", "is required")
	}
	return admission.Node{
		ID:    c.text(field+".id", n.GetId(), maxLabelBytes),
		Owned: c.Between(field+".owned", n.GetOwned(), 1, max(n.GetTotal(), 1)),
		Total: c.Between(field+".total", n.GetTotal(), 1, MaxNodeParts),
	}
}
