package proxy

import (
	"context"
	"errors"
	"testing"
)

// OutcomeNames lists the outcomes for TestEveryOutcome.
func OutcomeNames() (names []string) {
	for o := range outcomes {
		names = append(names, o.String())
	}
	return names
}

func TestOutcomesOfErrors(t *testing.T) {
	other := errors.New("broken")
	for _, c := range []struct {
		err                 error
		written, callerLeft bool
		want                rule
	}{
		{other, false, false, rule{"unsendable", move, nobody, notStarted, failure}},
		{context.Canceled, false, false, rule{"withdrawn", answer, overloadIfLate, notStarted, failure}},
		{errNoConnection, false, true, rule{"withdrawn", answer, overloadIfLate, notStarted, failure}},
		{other, true, true, rule{"disconnected", answer, avoid, unlessDropped, failure}},
	} {
		if got := rules[outcomeOfError(c.err, c.written, c.callerLeft)]; got != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
