package cli

import (
	"slices"
	"strings"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const keysLimit = "limits.keys"

// KeysFullError is a shed caused by the policy's limits.keys, with the names of the full KEY buckets. A KEY bucket
// keeps separate tokens for each value of a request key, such as each user, and limits.keys caps those values.
type KeysFullError struct {
	*client.ShedError
	Buckets []string
}

func (e *KeysFullError) Unwrap() error { return e.ShedError }

// KeysFull reports whether a request was shed by limits.keys: a KEY bucket had no room for a new
// key value.
func KeysFull(s *admitv1.Shed) bool {
	return slices.ContainsFunc(s.GetBlocking(), func(l *admitv1.Limit) bool { return l.GetName() == keysLimit })
}

// IsKeyBucket reports whether a limit is a KEY bucket, with or without all_tenants.
func IsKeyBucket(l *admitv1.Limit) bool {
	return l.GetScope() == admitv1.Limit_SCOPE_KEY || l.GetScope() == admitv1.Limit_SCOPE_KEY_ALL_TENANTS
}

// FullBuckets returns the names of the KEY buckets in which limits.keys leaves no room for a request's value.
// limits is from an Explain response, which lists limits.keys directly after each such bucket.
func FullBuckets(limits []*admitv1.ConsultedLimit) (names []string) {
	for i := 1; i < len(limits); i++ {
		if before := limits[i-1].GetLimit(); limits[i].GetLimit().GetName() == keysLimit && IsKeyBucket(before) {
			names = append(names, before.GetName())
		}
	}
	return names
}

// KeysFullText tells the user how to make room in full KEY buckets.
func KeysFullText(buckets []string) string {
	where := "a KEY bucket"
	if len(buckets) > 0 {
		where = "bucket " + strings.Join(buckets, " and bucket ")
	}
	return "no room for a new value in " + where + " until another has refilled; raise the pool's limits.keys"
}
