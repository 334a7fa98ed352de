package admission

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/admitd/admit/admission/internal/policy"
)

// ErrorReason is why an operation could not be decided. Its value is the name that the API publishes.
type ErrorReason string

// The reasons.
const (
	InvalidField     ErrorReason = "INVALID_FIELD"
	UnknownCategory  ErrorReason = "UNKNOWN_CATEGORY"
	PolicyInvalid    ErrorReason = "POLICY_INVALID"
	PoolNotFound     ErrorReason = "POOL_NOT_FOUND"
	EntryNotFound    ErrorReason = "ENTRY_NOT_FOUND"
	TargetNotFound   ErrorReason = "TARGET_NOT_FOUND"
	UnknownTenant    ErrorReason = "UNKNOWN_TENANT"
	LimitReached     ErrorReason = "LIMIT_REACHED"
	RevisionConflict ErrorReason = "REVISION_CONFLICT"
	RevisionNotFound ErrorReason = "REVISION_NOT_FOUND"
	RequestMismatch  ErrorReason = "REQUEST_MISMATCH"
	InUse            ErrorReason = "IN_USE"
	StaleRequest     ErrorReason = "STALE_REQUEST"
	NotShared        ErrorReason = "NOT_SHARED"
	UpgradeRequired  ErrorReason = "UPGRADE_REQUIRED"
	EventsDisabled   ErrorReason = "EVENTS_DISABLED"
	EventsExpired    ErrorReason = "EVENTS_EXPIRED"
	UsageDisabled    ErrorReason = "USAGE_DISABLED"
	OffsetAhead      ErrorReason = "OFFSET_AHEAD"
	StreamChanged    ErrorReason = "STREAM_CHANGED"
	PoolMoved        ErrorReason = "POOL_MOVED"
	MoveConflict     ErrorReason = "MOVE_CONFLICT"
)

// Error is why an operation could not be decided. An operation that fails with one changes nothing, except that a
// Take in a draining pool still applies its refunds (see creditTake).
type Error struct {
	Reason ErrorReason
	// Field is the API name of the invalid request field, or empty.
	Field string
	// Message describes the problem. Below feature level 3 it is part of the result digest, so a message
	// that those levels return must never change. Show users Text instead.
	Message string
	// Meta holds machine-readable details, as alternating names and values.
	Meta []string
}

// Error returns the reason followed by Text.
func (e *Error) Error() string { return string(e.Reason) + ": " + e.Text() }

// Text returns the message to show to users. It may be reworded in any release.
func (e *Error) Text() string {
	if e.Reason == InUse && strings.Contains(e.Message, " is to go, but has ") {
		text := strings.Replace(e.Message, " is to go, but has ", " cannot be removed: it has ", 1)
		text = strings.Replace(text, " entries and ", " jobs and ", 1)
		return text + "; keep it until it is empty, or drain it with `admitctl policy apply --drain`"
	}
	if details, ok := strings.CutPrefix(e.Message, "there is no such entry"); ok {
		return "there is no such job" + details
	}
	switch pool := e.meta("pool"); e.Message {
	case "there is no such pool":
		return fmt.Sprintf("pool %q not found; correct the name or add the pool to the policy", pool)
	case "the pool maps no such category":
		return fmt.Sprintf("pool %q has no category %q; add it to the pool's categories or omit it", pool, e.meta("category"))
	case "the pool has no such lane":
		return fmt.Sprintf("pool %q has no lane %q; list its lanes with `admitctl health`", pool, e.meta("lane"))
	case "the pool has no such cadence":
		return fmt.Sprintf("pool %q has no cadence %q; correct the name or add it to the pool's cadences", pool, e.meta("cadence"))
	}
	return policy.Reworded(e.Message)
}

func (e *Error) meta(name string) string {
	for i := 0; i+1 < len(e.Meta); i += 2 {
		if e.Meta[i] == name {
			return e.Meta[i+1]
		}
	}
	return ""
}

func poolNotFound(pool string) *Error {
	return &Error{Reason: PoolNotFound, Field: "pool", Message: "there is no such pool", Meta: []string{"pool", pool}}
}

func unknownCategory(pool, category string) *Error {
	return &Error{
		Reason: UnknownCategory, Field: "category", Message: "the pool maps no such category",
		Meta: []string{"pool", pool, "category", category},
	}
}

func unknownTenant(pool, tenant string) *Error {
	return &Error{
		Reason: UnknownTenant, Field: "tenant", Message: "the pool admits no tenant that it has no word of",
		Meta: []string{"pool", pool, "tenant", tenant},
	}
}

func notShared(pool, message string) *Error {
	return &Error{Reason: NotShared, Message: message, Meta: []string{"pool", pool}}
}

// limitReached returns the error for an operator's command that exceeds one of the pool's limits.
func limitReached(pool, limit string, capacity int64) *Error {
	n := strconv.FormatInt(capacity, 10)
	return &Error{
		Reason: LimitReached, Message: limit + " of pool " + pool + " is " + n + ", and it is reached",
		Meta: []string{"pool", pool, "limit", limit, "capacity", n},
	}
}

func unknownCadence(pool, cadence string) *Error {
	return &Error{
		Reason: InvalidField, Field: "cadence", Message: "the pool has no such cadence",
		Meta: []string{"pool", pool, "cadence", cadence},
	}
}

func jobNotFound(pool, tenant, key string) *Error {
	return &Error{
		Reason: EntryNotFound, Field: "key", Message: "there is no such entry",
		Meta: []string{"pool", pool, "tenant", tenant, "key", key},
	}
}

func unknownLane(pool, field, lane string) *Error {
	return &Error{
		Reason: InvalidField, Field: field, Message: "the pool has no such lane",
		Meta: []string{"pool", pool, "lane", lane},
	}
}

func staleRequest() *Error {
	return &Error{Reason: StaleRequest, Field: "issued_at", Message: "the request is older than what is remembered of requests"}
}

func requestMismatch() *Error {
	return &Error{Reason: RequestMismatch, Field: "request_id", Message: "the request_id was used for another request"}
}

func bucketNotCharged() *Error {
	return &Error{Reason: InvalidField, Field: "bucket", Message: "is not a bucket that the permit charged"}
}
