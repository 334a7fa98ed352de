package admission

import "time"

// This file defines the engine's input: log entries and their operations. result.go has the output.

// Entry is one log entry: operations that are decided together at one moment. Log entries are the engine's
// only input, so the same ones produce the same state, byte for byte.
type Entry struct {
	// Index is its position in the log. It must exceed the previous one.
	Index uint64
	// T and W are the cluster and wall time of the decision. A T below the previous one counts as the
	// previous one.
	T Instant
	W Wall
	// Ops are the operations. A log entry without any is a tick, which advances time and does the work that has come
	// due.
	Ops []Op
	// Boundaries are the calendar window ends that State.MissingBoundaries requested.
	Boundaries []Boundary
}

// Op is an operation. Only this package's types implement it.
//
// The caller must have validated it against the API's limits on lengths, ranges and counts: the engine relies on
// that. Even so, an out-of-range value must not cause a panic.
type Op interface{ isOp() }

// TermStart starts a leader's term. Gap is the time without a leader: cluster time advances by it, and live
// permits are extended by it.
type TermStart struct {
	Gap time.Duration
}

// AnyRevision is the ApplyPolicy.ExpectedRevision that accepts any current revision.
const AnyRevision = -1

// ApplyPolicy replaces the policy. Its result is a *PolicyResult.
type ApplyPolicy struct {
	Policy Policy
	// ExpectedRevision must equal the current revision, or be AnyRevision.
	ExpectedRevision int64
	// Drain allows the removal of pools and lanes that are in use. They accept no new work, and are deleted
	// once they are empty.
	Drain bool
	// AppliedBy names the caller in the policy history.
	AppliedBy string
	// Force allows a policy that erases the usage of window or one_shot buckets, or deletes other stored data.
	Force bool
	// Relabel makes AppliedBy replace the author of the current revision if the policy is unchanged.
	Relabel bool
}

// PutTenants sets or removes runtime overrides, atomically. Their unset fields come from the policy's override, the
// plan or the defaults, in that order. Its result is a *PutTenantsResult.
type PutTenants struct {
	Pool string
	Rows []TenantPut
}

// TenantPut sets one tenant's runtime override or, with Remove, deletes it.
type TenantPut struct {
	Tenant TenantPolicy
	Remove bool
}

// TargetKind is the kind of thing that a Pause applies to.
type TargetKind uint8

// The kinds of targets.
const (
	TargetTenant TargetKind = iota + 1
	TargetLane
	TargetBucket
	TargetGroup
	TargetKey
)

// Pause pauses a tenant, lane, POOL bucket or group of jobs, or with Resume resumes it. It can also resume a
// paused key. Its result is a *PauseResult.
type Pause struct {
	Pool string
	Kind TargetKind
	Name string
	// Tenant is set for TargetGroup, and for TargetKey unless the bucket has AllTenants.
	Tenant string
	Resume bool
	// Value is set for TargetKey, which can only be resumed, and whose Name is the KEY bucket.
	Value string
}

// Acquire requests one permit. Its result is an *AcquireResult.
type Acquire struct {
	Pool     string
	Tenant   string
	Category string
	// Cost is at least 1, except that a dry run may have 0.
	Cost int64
	// Costs are the amounts to charge, by meter name. Keys select the KEY buckets.
	Costs Amounts
	Keys  Keys
	// TTL 0 means the pool's permit_ttl.
	TTL time.Duration
	// MaxWait is how long it may be queued if it cannot be granted at once; 0 means no wait. The result of
	// a queued request has Decision.Waiter set, and State.Ended later reports the outcome.
	MaxWait time.Duration
	// LockKey, if set, names a lock that at most lock_max_active of the tenant's permits may hold.
	LockKey string
	// DedupeKey, if set, identifies the work across callers.
	DedupeKey string
	RequestID string
	// IssuedAt is when the caller first sent it, by the caller's clock, or 0 if unknown.
	IssuedAt Wall
	// RateOnly takes tokens and no slot. It gets a permit only with Settle, so that a Release can correct
	// the cost.
	RateOnly bool
	Settle   bool
	// Backlog is how much work waits behind this request in the caller's own queue, as in ReportDemand, or 0
	// if unknown.
	Backlog  int64
	WorkerID string
	// Nonce is 64 random bits for the permit's token.
	Nonce uint64
	// MaxHold, if set, is the longest the permit may be held; only Renew.UntilReleased extends it further. The
	// pool's max_hold applies if it is shorter.
	MaxHold time.Duration
	// ReleaseOptional, with RateOnly and Settle, asks for a grant that is already spent (not live), so the caller
	// need not release it but still may, to correct the cost. It is ignored with a LockKey or DedupeKey.
	ReleaseOptional bool
	// RatePercent, unless 0, scales the charge in POOL rate buckets to this percentage.
	RatePercent int32
	// CostIfLost, unless 0, and CostsIfLost are the costs to settle if the permit ends without a release.
	CostIfLost  int64
	CostsIfLost Amounts
	// Prepaid has, by bucket name, the tokens that earlier grants took for the same work; see State.Prepay.
	Prepaid Amounts
}

// WaiterKey identifies a waiter by the log entry that queued it, and a number within that entry. The zero key means
// no waiter.
type WaiterKey struct {
	Index    uint64
	Position uint32
}

// Detach records that a waiter's caller has disconnected. Its result is nil.
type Detach struct {
	Waiter WaiterKey
}

// ReportDemand reports the backlog of an external queue. The report lasts until its TTL ends or another one for the
// same flow (the tenant, in the fair queue that Category selects) replaces it. Its result is a *ReportResult.
type ReportDemand struct {
	Pool     string
	Tenant   string
	Category string
	Backlog  int64
	// TTL 0 means 5 seconds.
	TTL time.Duration
}

// NextDue claims up to MaxItems jobs. Its result is a *NextDueResult.
type NextDue struct {
	Pool     string
	MaxItems int
	// TTL 0 means the pool's permit_ttl.
	TTL      time.Duration
	WorkerID string
	// Lanes restricts the call to these lanes. Empty means all.
	Lanes []string
	// Categories restricts the call to these of the pool's WorkerCategories. Empty means all jobs.
	Categories []string
	// Tenant, if set, restricts the call to this tenant's jobs.
	Tenant string
	// LaneLimits caps the permits that this call takes, by lane. Other lanes have no such limit.
	LaneLimits map[string]int64
	// Node is the polling machine and its fraction of the work, or zero.
	Node Node
	// Batch accepts several jobs under one permit, in lanes that have batches.
	Batch     bool
	RequestID string
	// Nonce is 64 random bits, from which the nonce of each claim's permit token is derived.
	Nonce uint64
	// MaxHold is as in Acquire. If the job has its own MaxHold, the shorter applies.
	MaxHold time.Duration
}

// Node is a machine in a fleet that owns Owned of Total partitions. It may hold at most that fraction of
// each tenant's max_active, rounded up.
type Node struct {
	ID string
	// Owned is at least 1 and at most Total.
	Owned, Total int64
}

// Renew extends permits. Its result is a *RenewResult.
type Renew struct {
	Tokens []Token
	// TTL 0 renews each permit by its own TTL.
	TTL time.Duration
	// Cost, unless 0, and Costs lower each permit's estimated costs.
	Cost  int64
	Costs Amounts
	// UntilReleased also extends permits whose holder has been asked to stop, by a cancel or by max_hold.
	UntilReleased bool
	// CostIfLost and CostsIfLost (see Acquire) and LedgerKeys (see Release), unless zero, replace each permit's
	// values, except in a batch.
	CostIfLost  int64
	CostsIfLost Amounts
	LedgerKeys  Keys
}

// Outcome is how the work under a permit ended.
type Outcome uint8

// The outcomes.
const (
	OutcomeDone Outcome = iota + 1
	OutcomeFailed
	OutcomeThrottled
	OutcomeNotStarted
	OutcomeDead
	// OutcomeExpired is recorded when a permit expires. Callers do not send it in a Release.
	OutcomeExpired
	// OutcomeDeadlineExceeded is recorded for a job that was still queued at its deadline. No Release carries
	// it.
	OutcomeDeadlineExceeded
	// OutcomeNeverGrantable is recorded for a queued job that no longer fits a bucket. No Release carries it.
	OutcomeNeverGrantable
	// OutcomeSnoozed means that the work has neither finished nor failed. A claimed job continues at its next run.
	OutcomeSnoozed
)

// Take takes tokens from named buckets, for all of its parts or for none; refunds, Shadow and Overdraw are the
// exceptions (see TakePart). It gets no permit, does not advance the tenant's fair-queue position and never waits.
// Its result is a *TakeResult.
type Take struct {
	Pool  string
	Parts []TakePart
}

// TakePart is one charge of a Take. Parts that name the same bucket are summed.
type TakePart struct {
	// Tenant selects the TENANT buckets, and its pause applies. It is empty if the part has no tenant.
	Tenant   string
	Category string
	// Buckets names the buckets to charge. Unknown ones are skipped, as are those for other categories, and
	// TENANT buckets without a Tenant.
	Buckets []string
	// Tokens is the cost. 0 only checks that a token is available. A negative cost is a refund, which at
	// most fills the bucket.
	Tokens int64
	// Shadow makes the part report-only: it never causes the Take to be refused. It is charged only if its
	// tokens are available or Overdraw is set.
	Shadow bool
	// Key selects one value of each KEY bucket; without it they are skipped. These values belong to no
	// tenant, so no Acquire shares them.
	Key      string
	WhenFull WhenFull
	// Overdraw charges the KEY buckets even if the Take is refused, down to a debt of one capacity. If Tokens is
	// 0, the part only checks whether they are in debt.
	Overdraw bool
}

// WhenFull is how a KEY bucket handles a new value once it has reached limits.keys.
type WhenFull uint8

// The choices.
const (
	// FullDeny refuses the part.
	FullDeny WhenFull = iota
	// FullAllow treats the value as having all its tokens, and charges nothing in that bucket.
	FullAllow
	// FullGrow exceeds the limit. It is for keys whose number the policy bounds.
	FullGrow
)

// LeaseShare requests a token lease: tokens from every POOL and TENANT bucket that the tenant's permits charge, for
// a sidecar to grant locally. The lease is a permit that holds no slot, does not advance the tenant's fair-queue tag
// and cannot be renewed. Its release reports how many tokens were spent; if it expires, all count as spent. Its
// result is a *LeaseShareResult.
type LeaseShare struct {
	Pool     string
	Tenant   string
	Category string
	// Tokens is how many more the sidecar wants, at least 1.
	Tokens int64
	// Node is the sidecar. It may hold at most its fraction of each bucket's share.max, rounded up.
	Node Node
	// Nonce is 64 random bits for the permit's token.
	Nonce uint64
	// Buckets, unless empty, limits the lease to the named buckets, as in a Take.
	Buckets Names
}

// Release ends a permit. Its result is a *ReleaseResult.
type Release struct {
	Token   Token
	Outcome Outcome
	// Miss, with OutcomeDone, reports that the attempt found nothing, so that a cadence backs off.
	Miss bool
	// ActualCost settles the estimate, or is Absent.
	ActualCost int64
	// ActualCosts settle the estimates, by meter. Observed is the remaining tokens that the provider
	// reported, by bucket.
	ActualCosts, Observed Amounts
	// RetryAfter is the delay that the provider requested, or Absent.
	RetryAfter time.Duration
	// Bucket is the one that OutcomeThrottled applies to. Empty means the permit's adaptive buckets or, if it has
	// none, every POOL bucket that it charged, except concurrent ones; see State.throttle.
	Bucket string
	// TenantOnly keeps the release from blocking other tenants: it pauses no POOL or all_tenants bucket, and
	// charges none more than the estimate.
	TenantOnly bool
	// Unbilled means that the provider did not bill the call. Window and one_shot buckets are then refunded
	// in full, except those whose meter is in ActualCosts.
	Unbilled bool
	// FailureCode is kept in the claimed job's history if the release uses up an attempt.
	FailureCode string
	// Overloaded reports overload to the adaptive buckets that the permit holds, which may lower their limits.
	Overloaded bool
	// ShareGrants is how many requests a token lease granted, for the usage ledger.
	ShareGrants int64
	// Estimated marks the costs as estimates in the usage ledger.
	Estimated bool
	// Stopped, with OutcomeFailed, is the reason for which the holder was asked to stop before it finished.
	Stopped StopReason
	// Amend replaces those costs of an earlier release of the permit that this one names.
	Amend bool
	// LedgerKeys add to the permit's keys in the usage ledger.
	LedgerKeys Keys
	// NextRunAt or NextRunIn is when the claimed job runs next, after OutcomeSnoozed, OutcomeDone or OutcomeNotStarted.
	// A past time means now.
	NextRunAt Wall
	NextRunIn time.Duration
}

// JobSpec is a job as its producer describes it.
type JobSpec struct {
	Tenant   string
	Key      string
	Category string
	Route    string
	Group    string
	// DueAt is the due time. With Relative, DueIn is used instead, and counts from the log entry's W.
	DueAt    Wall
	DueIn    time.Duration
	Relative bool
	// Every, if set, repeats it at this fixed interval from the due time.
	Every time.Duration
	// Cadence, if set, repeats it at the pool's cadence with this name.
	Cadence string
	// MaxAttempts 0 means the limit in the pool's retry policy. It applies to each occurrence of a recurring job.
	MaxAttempts int32
	// Dedupe skips the job if one with its key is running, or had Dedupe and succeeded recently. Rerun makes a run start
	// after this call even if an equal job is running or dead. At most one of Dedupe, Rerun, Every and Cadence is set.
	Dedupe, Rerun bool
	// NoRerun opts out of Rerun, which a job without any of those four otherwise gets.
	NoRerun bool
	// Cost 0 means 1. Costs are the amounts to charge, by meter name.
	Cost  int64
	Costs Amounts
	// DeadlineAt is when a queued job becomes a dead letter; DeadlineIn counts from the due time instead. At
	// most one is set, and neither with Every or Cadence.
	DeadlineAt Wall
	DeadlineIn time.Duration
	// LockKey, Keys and MaxHold are as in Acquire.
	LockKey string
	Keys    Keys
	MaxHold time.Duration
	// Ordered runs the job after the tenant's earlier ordered jobs with the same LockKey. An ordered job
	// cannot recur.
	Ordered bool
	// CatchUpLatest, with Every, runs only the most recent of the missed occurrences.
	CatchUpLatest bool
}

// Schedule upserts jobs. Its result is a *ScheduleResult.
type Schedule struct {
	Pool string
	Jobs []JobSpec `json:"Entries"`
	// RequestID makes retries idempotent. A request with one has at most 65,536 jobs.
	RequestID string
	// Offset and Digest are set by Split on the parts of a request with a RequestID: the index of this part's
	// first job in the whole request, and a hash of the whole request.
	Offset uint16
	Digest uint64
}

// Unschedule removes a job and its redriven occurrences. Its result is an *UnscheduleResult.
type Unschedule struct {
	Pool   string
	Tenant string
	Key    string
}

// DeadFilter selects dead letters of a pool. Empty fields select all.
type DeadFilter struct {
	Tenant    string
	Lane      string
	KeyPrefix string
	// Outcome is how the last attempt ended.
	Outcome Outcome
	// FailureCode selects by the last attempt's failure code. ExactKey requires the key to equal KeyPrefix.
	FailureCode string
	ExactKey    bool
	// Group needs feature level 11 in a Redrive or PurgeDead.
	Group string
}

// DeadCursor lets a Redrive or PurgeDead continue where the previous one stopped. The zero cursor is the
// start.
type DeadCursor struct {
	// After is the position of the last dead letter scanned. Until is the last position that existed at the
	// first call.
	After, Until uint64
	// Due is the due time of the next redriven job, given Redrive.PerSecond.
	Due Wall
}

// Redrive queues up to Limit dead letters again, oldest first. Its result is a *DeadResult.
type Redrive struct {
	Pool   string
	Filter DeadFilter
	// Limit is 1 to MaxRedrive.
	Limit int
	// PerSecond, if set, spreads their due times at this rate.
	PerSecond int64
	From      DeadCursor
}

// PurgeDead deletes up to Limit dead letters. Its result is a *DeadResult.
type PurgeDead struct {
	Pool   string
	Filter DeadFilter
	// Limit is 1 to MaxRedrive.
	Limit int
	From  DeadCursor
}

func (TermStart) isOp()     {}
func (ApplyPolicy) isOp()   {}
func (Pause) isOp()         {}
func (*PutTenants) isOp()   {}
func (*Acquire) isOp()      {}
func (Detach) isOp()        {}
func (*ReportDemand) isOp() {}
func (*NextDue) isOp()      {}
func (*Renew) isOp()        {}
func (*Release) isOp()      {}
func (*Take) isOp()         {}
func (*LeaseShare) isOp()   {}
func (*Schedule) isOp()     {}
func (Unschedule) isOp()    {}
func (*Redrive) isOp()      {}
func (*PurgeDead) isOp()    {}
