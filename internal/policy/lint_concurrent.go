package policy

import (
	"fmt"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// concurrent warns of concurrent buckets that may charge more than their author expects. An explicit charge shows
// that the default is known.
func (l *linter) concurrent() {
	for i, b := range l.pool.Buckets {
		if !b.Concurrent {
			continue
		}
		at := fmt.Sprintf("%s.buckets[%d]", l.at, i)
		switch {
		case l.stated.GetBuckets()[i].GetCharge() != admitv1.Bucket_CHARGE_UNSPECIFIED:
		case b.Meter == "":
			l.say(at, fmt.Sprintf("each permit holds its cost of bucket %q, not 1; set charge: PERMIT to count permits, or charge: COST to confirm", b.Name))
		default:
			l.say(at+".meter", fmt.Sprintf("work without costs[%s] holds its cost of bucket %q; send 0 for work that needs none, and set charge: COST to confirm", b.Meter, b.Name))
		}
		if l.pool.Fairness.Protect && b.Scope == admission.ScopePool {
			l.say(at+".concurrent", "fairness.protect reserves no tokens of a concurrent bucket; let callers wait, or add a concurrent TENANT bucket")
		}
	}
}
