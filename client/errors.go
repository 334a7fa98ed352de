package client

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/admitd/admit/internal/nextrun"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var (
	// ErrPermitLost is the cancellation cause when a permit has expired or may have
	// expired. A job without a lock key gets it only once a node reports the loss, so it runs through an outage.
	ErrPermitLost = errors.New("permit lost")
	// ErrMaxHold is the cancellation cause when a permit has been held for its max_hold. It
	// matches ErrPermitLost.
	ErrMaxHold = fmt.Errorf("%w: held for its max_hold", ErrPermitLost)
	// ErrRevoked is the cancellation cause when an operator has revoked a permit. It matches
	// ErrPermitLost.
	ErrRevoked = fmt.Errorf("%w: revoked by an operator", ErrPermitLost)
	// ErrCancelled is the cancellation cause when the claimed job was cancelled, or the tenant is being deleted.
	ErrCancelled = errors.New("job cancelled")
	// ErrDrained is the cancellation cause when the worker's DrainTimeout has elapsed, or too many of its handlers are hung.
	ErrDrained = errors.New("worker drained")
)

func lossError(reason admitv1.LossReason) error {
	switch reason {
	case admitv1.LossReason_LOSS_REASON_MAX_HOLD:
		return ErrMaxHold
	case admitv1.LossReason_LOSS_REASON_REVOKED:
		return ErrRevoked
	default:
		return ErrPermitLost
	}
}

// ShedError reports that work was not admitted. Do returns it if waiting cannot help,
// or together with the context's error if the context ended first.
type ShedError struct {
	// Shed is the last denial, with its reason and all blocking limits.
	Shed *admitv1.Shed
	// Shedding is the state of the pool at the last denial.
	Shedding *admitv1.Shedding
}

// Error returns the reason and the blocking limits.
func (e *ShedError) Error() string {
	reason := strings.TrimPrefix(e.Shed.GetReason().String(), "REASON_")
	names := make([]string, 0, len(e.Shed.GetBlocking()))
	for _, l := range e.Shed.GetBlocking() {
		names = append(names, l.GetName())
	}
	if len(names) == 0 {
		return "not admitted: " + reason
	}
	return fmt.Sprintf("not admitted: %s (%s)", reason, strings.Join(names, ", "))
}

// RetryAfter returns how long to wait before trying again. ok is false if waiting
// cannot help.
func (e *ShedError) RetryAfter() (wait time.Duration, ok bool) { return retryDelayOf(e.Shed) }

// Throttled is the error a handler returns when the provider rate-limited it (outcome
// THROTTLED). The bucket pauses, but a POOL bucket stays open to higher lanes. A claimed job is
// requeued without using an attempt.
type Throttled struct {
	// RetryAfter is the delay that the provider requested. If it is 0 or less, the delay
	// starts at 1 s and doubles while throttling continues.
	RetryAfter time.Duration
	// Bucket is the bucket to pause. Empty means every POOL bucket that the permit charged, except concurrent
	// ones; if there is none, a claimed job is delayed instead. If the permit holds adaptive buckets, empty means
	// those instead. Their limits are lowered, and a RetryAfter also pauses the one with the narrowest scope.
	// A name that the permit did not charge pauses nothing, and only delays a claimed job.
	Bucket string
	// Err is the underlying error. Optional.
	Err error
}

// Error implements the error interface.
func (e Throttled) Error() string { return describe("throttled", e.Err) }

// Unwrap returns e.Err.
func (e Throttled) Unwrap() error { return e.Err }

// NotStarted is the error a handler returns when it did not start the work (outcome
// NOT_STARTED). A claimed job stays due, and the attempt is refunded up to three
// times.
type NotStarted struct {
	// Err is the underlying error. Optional.
	Err error
}

// Error implements the error interface.
func (e NotStarted) Error() string { return describe("not started", e.Err) }

// Unwrap returns e.Err.
func (e NotStarted) Unwrap() error { return e.Err }

// Dead is the error a handler returns for a permanent failure (outcome DEAD). A claimed
// job is dead-lettered immediately.
type Dead struct {
	// Err is the underlying error. Optional.
	Err error
}

// Error implements the error interface.
func (e Dead) Error() string { return describe("dead", e.Err) }

// Unwrap returns e.Err.
func (e Dead) Unwrap() error { return e.Err }

// ErrNothingFound is the error a handler returns to report DONE with a miss. A job with a cadence (a repeat interval
// that adapts to its results) then runs less often. For other work it means DONE. If it is joined with another error,
// that error sets the outcome.
var ErrNothingFound = errors.New("nothing was found")

func describe(what string, err error) string {
	if err == nil {
		return what
	}
	return what + ": " + err.Error()
}

// maxDelay is the longest retry_after or next_run_in that the API accepts. A provider's retry_after can
// be anything, and must not get the release rejected.
const maxDelay = 366 * 24 * time.Hour

// releaseOf returns the release that a handler's error stands for.
func releaseOf(err error) Release {
	if err == nil { // return early, to avoid allocating the targets below
		return Release{Outcome: admitv1.Outcome_OUTCOME_DONE}
	}
	var (
		throttled  Throttled
		notStarted NotStarted
		dead       Dead
		after      nextrun.After
	)
	switch {
	case asOutcome(err, &throttled):
		return Release{
			Outcome:    admitv1.Outcome_OUTCOME_THROTTLED,
			RetryAfter: min(max(throttled.RetryAfter, 0), maxDelay),
			Bucket:     throttled.Bucket,
		}
	case asOutcome(err, &notStarted):
		return Release{Outcome: admitv1.Outcome_OUTCOME_NOT_STARTED}
	case asOutcome(err, &dead):
		return Release{Outcome: admitv1.Outcome_OUTCOME_DEAD}
	case asOutcome(err, new(Snooze)):
		return snoozeRelease(err)
	case asOutcome(err, &after): // a NextRunIn of 0 would mean no next run
		return Release{Outcome: admitv1.Outcome_OUTCOME_DONE, NextRunIn: max(time.Duration(after), 1)}
	case onlyNothingFound(err):
		return Release{Outcome: admitv1.Outcome_OUTCOME_DONE, Result: admitv1.Finding_FINDING_MISS}
	default:
		return Release{Outcome: admitv1.Outcome_OUTCOME_FAILED}
	}
}
