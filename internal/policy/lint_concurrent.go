package policy

import (
	"fmt"
	"slices"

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

// slotsBind is false if max_active is only the ceiling of an adaptive limit, so that keeping some of it would not help.
func (l *linter) slotsBind() bool {
	return l.pool.MaxActive > 0 && !slices.ContainsFunc(l.pool.Buckets, func(b admission.BucketPolicy) bool {
		return b.AdaptiveMin > 0 && b.Scope == admission.ScopePool && b.Categories == "" && b.Capacity <= l.pool.MaxActive
	})
}
