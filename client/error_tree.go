package client

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
)

// partsOf returns the errors that err wraps or groups. Some may be nil.
func partsOf(err error) []error {
	switch e := err.(type) {
	case interface{ Unwrap() []error }:
		return e.Unwrap()
	case interface{ WrappedErrors() []error }: // HashiCorp's multierror, which is older than errors.Join
		return e.WrappedErrors()
	case interface{ Errors() []error }: // Kubernetes' Aggregate, likewise
		return e.Errors()
	case interface{ Unwrap() error }:
		return []error{e.Unwrap()}
	}
	return nil
}

// multiWrapType is the type that fmt.Errorf returns for several %w verbs. Such an error describes one event, as in
// "nothing was found: no rows". Unlike errors.Join, it is not a group of separate results.
var multiWrapType = reflect.TypeOf(fmt.Errorf("%w: %w", ErrNothingFound, ErrNothingFound))

// onlyNothingFound reports whether every separate result in err (see multiWrapType) is ErrNothingFound. errors.Is
// is not enough: ErrNothingFound means DONE, which would hide a failure that is joined with it.
func onlyNothingFound(err error) bool {
	if !errors.Is(err, ErrNothingFound) {
		return false
	}
	parts := partsOf(err)
	if !slices.ContainsFunc(parts, func(part error) bool { return errors.Is(part, ErrNothingFound) }) {
		return true // err matches by itself, and what it wraps is the reason
	}
	if reflect.TypeOf(err) == multiWrapType {
		return slices.ContainsFunc(parts, onlyNothingFound)
	}
	return !slices.ContainsFunc(parts, func(part error) bool { return part != nil && !onlyNothingFound(part) })
}

// onlyPermanentRefusals reports whether every separate result in err (see multiWrapType) is a ScheduleError after
// which a retry would only do harm.
func onlyPermanentRefusals(err error) bool {
	if refusal, ok := err.(*ScheduleError); ok {
		return refusal.permanent()
	}
	found := false
	for _, part := range partsOf(err) {
		switch {
		case onlyPermanentRefusals(part):
			found = true
		case part != nil && reflect.TypeOf(err) != multiWrapType:
			return false
		}
	}
	return found
}

// groupsDead reports whether err has a Dead as one of several separate results (see multiWrapType).
func groupsDead(err error) bool {
	switch err.(type) {
	case Dead, *Dead:
		return false
	case interface{ Unwrap() error }:
	default:
		if len(partsOf(err)) > 0 && reflect.TypeOf(err) != multiWrapType {
			return asOutcome(err, new(Dead))
		}
	}
	return slices.ContainsFunc(partsOf(err), groupsDead)
}

// asOutcome is errors.As that also matches a pointer, as in "return &Throttled{}".
func asOutcome[E error, P interface {
	*E
	error
}](err error, target P) bool {
	if p, _ := errors.AsType[P](err); p != nil {
		*target = *p
		return true
	}
	e, ok := errors.AsType[E](err)
	*target = e
	return ok
}
