package convert

import (
	"fmt"

	"github.com/admitd/admit/admission"
)

// FieldError is a request that breaks rules: all of them, not only the first.
type FieldError struct {
	Reason     admission.ErrorReason
	Violations []admission.Violation
}

// Error names the first violation and how many there are.
func (e *FieldError) Error() string {
	first := e.Violations[0]
	text := first.Message
	if first.Field != "" {
		text = first.Field + ": " + text
	}
	if more := len(e.Violations) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more)", more)
	}
	return text
}

// Checker collects what is wrong with a request. Its rules return the value
// that they checked, converted; after a violation the value is of no use and
// must not be acted upon.
type Checker struct {
	// path is the field path from the request to the current message or, for a list element, to the
	// message that contains the list.
	path, list string
	element    int
	found      *[]admission.Violation
}

func NewChecker() Checker { return Checker{found: new([]admission.Violation)} }

// In returns a checker of the i-th message in a repeated field, which adds to
// the same findings.
func (c Checker) In(field string, i int) Checker {
	return Checker{path: c.here(), list: field, element: i, found: c.found}
}

// here leads to the message at hand: "requests[3].", or nothing for the request itself.
func (c Checker) here() string {
	if c.list == "" {
		return c.path
	}
	return fmt.Sprintf("%s%s[%d].", c.path, c.list, c.element)
}

func (c Checker) Fail(field, format string, args ...any) {
	*c.found = append(*c.found, admission.Violation{Field: c.here() + field, Message: fmt.Sprintf(format, args...)})
}

// Err returns all findings as one error, or nil.
func (c Checker) Err() error {
	if len(*c.found) == 0 {
		return nil
	}
	return &FieldError{Reason: admission.InvalidField, Violations: *c.found}
}
