package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

// This file defines how a refusal is reported: its reason, the blocking limits and when to retry.

// Reason is why demand is held back.
type Reason uint8

// The reasons, in order of precedence: if several apply, the first is reported.
const (
	ReasonNone Reason = iota
	NeverGrantable
	Duplicate
	Paused
	Blocked
	Exhausted
	QueueFull
	Cardinality
	BatchOnly
	TenantCap
	LaneCap
	NodeCap
	LockBusy
	TenantRate
	LaneYield
	ProviderPaused
	PoolCap
	PoolRate
	ReclaimWait
	CycleCap
	BatchFull
	KeyRate
	FairShare
	KeyCap
	// KeyPaused is only for queued work. A request for a paused key is shed as ProviderPaused.
	KeyPaused
	reasonCount
)

// WorkerWait is reported for due jobs that no limit holds and no worker has claimed; see SheddingQuery.Unclaimed. It is
// outside reasonCount, because no decision gives it and no row stores it.
const WorkerWait = reasonCount

var reasonNames = [WorkerWait + 1]string{
	"NONE", "NEVER_GRANTABLE", "DUPLICATE", "PAUSED", "BLOCKED", "EXHAUSTED", "QUEUE_FULL", "CARDINALITY",
	"BATCH_ONLY", "TENANT_CAP", "LANE_CAP", "NODE_CAP", "LOCK_BUSY", "TENANT_RATE", "LANE_YIELD", "PROVIDER_PAUSED",
	"POOL_CAP", "POOL_RATE", "RECLAIM_WAIT", "CYCLE_CAP", "BATCH_FULL", "KEY_RATE", "FAIR_SHARE", "KEY_CAP", "KEY_PAUSED",
	"WORKER_WAIT",
}

// String returns the reason's API name.
func (r Reason) String() string {
	if r > WorkerWait {
		return "UNKNOWN"
	}
	return reasonNames[r]
}

// firstReason returns the reason that takes precedence. ReasonNone loses to any other.
func firstReason(a, b Reason) Reason {
	if a == ReasonNone || (b != ReasonNone && b < a) {
		return b
	}
	return a
}

// onlyIf returns why if blocks is true, and otherwise ReasonNone.
func onlyIf(blocks bool, why Reason) Reason {
	if !blocks {
		return ReasonNone
	}
	return why
}

// final reports whether a request is refused at once for this reason, whatever its max_wait. limitCheck.bucket makes
// an exception if a refund may still help.
func (r Reason) final() bool { return r != ReasonNone && r != Paused && r <= BatchOnly }

// permanent reports whether time alone cannot lift a refusal for this reason. That takes a change such as a new
// policy, override, credit or refund.
func (r Reason) permanent() bool {
	return r == NeverGrantable || r == Blocked || r == Exhausted || r == BatchOnly
}

// Shed is a refusal: its reason, and when to retry.
type Shed struct {
	Reason Reason
	// Lane is the lane that the request maps to.
	Lane     string
	Blocking []Limit
	// RetryAfter, PollAfter and EarliestExpiry are whole milliseconds, rounded
	// up, or Absent.
	RetryAfter     time.Duration
	PollAfter      time.Duration
	EarliestExpiry time.Duration
	// MaxGrantable is set with NeverGrantable, and is otherwise Absent.
	MaxGrantable int64
}

// Limit is one limit that blocks a request.
type Limit struct {
	Name     string
	Scope    Scope
	Capacity int64
	Used     int64
	Asked    int64
	Reserve  int64
	// RetryAfter is whole milliseconds, rounded up, or Absent.
	RetryAfter time.Duration
	Holders    int64
	// Refundable is the part of Used that live permits have reserved in a window or one_shot bucket.
	Refundable int64
	// Money means that the amounts are millionths of a currency unit.
	Money bool
	// AllTenants marks a KEY bucket whose values all tenants share.
	AllTenants bool
}

// full reports whether the limit has no room for Asked.
func (l *Limit) full() bool { return l.Used+l.Asked > l.Capacity-l.Reserve }

// untilMillis returns the time from now to at, rounded up to at least a millisecond, or Absent
// if that is Never.
func untilMillis(now, at Instant) time.Duration {
	if at == logtime.Never {
		return Absent
	}
	return ceilMillis(max(at.Sub(now), 1))
}

func ceilMillis(d time.Duration) time.Duration {
	if r := d % time.Millisecond; r > 0 {
		return d - r + time.Millisecond
	}
	return d
}
