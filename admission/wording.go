package admission

import (
	"fmt"
	"strings"

	"github.com/admitd/admit/admission/internal/policy"
)

// Text returns the message to show to users. It may be reworded in any release.
func (e *Error) Text() string {
	if e.Reason == InUse {
		return strings.Replace(e.Message, " is to go, but has ", " cannot be removed: it has ", 1) +
			"; keep it until it is empty, or drain it with `admitctl policy apply --drain`"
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
