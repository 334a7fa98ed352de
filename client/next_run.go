package client

import (
	"errors"
	"fmt"
	"reflect"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Snooze is the error a handler returns when its job is not ready yet (outcome SNOOZED). The job runs again later, and
// spends no attempt. Nothing is paused. Set Delay or Until; with neither, the job is due again at once. An invalid Snooze
// is an ordinary failure, and its message says why. If it is joined with a failure, that failure sets the outcome.
type Snooze struct {
	// Delay is the time from the release to the next run, 0 to 366 d.
	Delay time.Duration
	// Until is the time of the next run. A past time means now.
	Until time.Time
	// Refund says that the run used nothing, such as a call to the provider. Without it, the run is charged like any other.
	Refund bool
}

// Error implements the error interface.
func (e Snooze) Error() string {
	switch err := e.check(); {
	case err != nil:
		return "invalid Snooze: " + err.Error()
	case e.Until.IsZero():
		return "snoozed for " + e.Delay.String()
	}
	return "snoozed until " + e.Until.Format(time.RFC3339)
}

func (e Snooze) check() error {
	switch {
	case e.Delay != 0 && !e.Until.IsZero():
		return errors.New("set only one of Delay and Until")
	case !e.Until.IsZero():
		return checkNextRun(e.Until)
	case e.Delay < 0 || e.Delay > maxDelay:
		return fmt.Errorf("expected a Delay of 0 to 366 days, got %s", e.Delay)
	}
	return nil
}

func (e Snooze) remaining() time.Duration {
	if e.Until.IsZero() {
		return e.Delay
	}
	return time.Until(e.Until)
}

// SetNextRun keeps the job after this run, and makes it due again at t with fresh attempts. A past time runs it at once,
// with that DueAt. A recurring job counts its later times from t. It applies only if the job ends as DONE, and the last call
// wins. For a job that is not done, return [Snooze].
//
// A time outside the years 1970 to 9999, such as the zero time, fails the job.
func (c *Claim) SetNextRun(t time.Time) { c.nextRun.Store(&t) }

func checkNextRun(t time.Time) error {
	if year := t.UTC().Year(); year < 1970 || year > 9999 {
		return fmt.Errorf("expected a time from 1970 to 9999, got %s", t.Format(time.RFC3339))
	}
	return nil
}

// namedNextRun returns the time from SetNextRun. It is zero if there was no call, or with an error.
func (p *Permit) namedNextRun() (time.Time, error) {
	t := p.nextRun.Load()
	if t == nil {
		return time.Time{}, nil
	}
	if err := checkNextRun(*t); err != nil {
		return time.Time{}, fmt.Errorf("SetNextRun: %w", err)
	}
	return *t, nil
}

// snoozeRelease returns the release for an error that has a Snooze.
func snoozeRelease(err error) Release {
	s, ok := earliestSnooze(err)
	if !ok {
		return Release{Outcome: admitv1.Outcome_OUTCOME_FAILED}
	}
	if s.Refund { // without a next run, NOT_STARTED would count against the job
		return Release{Outcome: admitv1.Outcome_OUTCOME_NOT_STARTED, NextRunIn: max(s.Delay, 1), NextRunAt: s.Until}
	}
	return Release{Outcome: admitv1.Outcome_OUTCOME_SNOOZED, NextRunIn: s.Delay, NextRunAt: s.Until}
}

// earliestSnooze returns the Snooze in err that ends first. It finds none if any separate result in err (see
// multiWrapType) is a failure, because a snooze would hide that. It has Refund only if all those results do.
func earliestSnooze(err error) (earliest Snooze, found bool) {
	if s, ok := err.(*Snooze); ok && s != nil {
		err = *s
	}
	if s, ok := err.(Snooze); ok {
		return s, s.check() == nil
	}
	refund := true
	for _, part := range partsOf(err) {
		s, ok := earliestSnooze(part)
		refund = refund && (s.Refund || part == nil || (!ok && reflect.TypeOf(err) == multiWrapType))
		switch {
		case ok && (!found || s.remaining() < earliest.remaining()):
			earliest, found = s, true
		case !ok && part != nil && !onlyNothingFound(part) && reflect.TypeOf(err) != multiWrapType:
			return Snooze{}, false
		}
	}
	earliest.Refund = found && refund
	return earliest, found
}
