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
		{other, false, false, rule{"unsendable", move, nobody, notStarted}},
		{context.Canceled, false, false, rule{"withdrawn", answer, nobody, notStarted}},
		{errNoConnection, false, true, rule{"withdrawn", answer, nobody, notStarted}},
		{other, true, true, rule{"disconnected", answer, avoid, unknown}},
	} {
		if got := rules[outcomeOfError(c.err, c.written, c.callerLeft)]; got != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}
