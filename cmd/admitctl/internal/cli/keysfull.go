package cli

import (
	"slices"
	"strings"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const keysLimit = "limits.keys"

// KeysFullError is a shed by limits.keys, with the buckets that are full.
type KeysFullError struct {
	*client.ShedError
	Buckets []string
}

func (e *KeysFullError) Unwrap() error { return e.ShedError }

// KeysFull reports whether a KEY bucket had no room for the request's value.
func KeysFull(s *admitv1.Shed) bool {
	return slices.ContainsFunc(s.GetBlocking(), func(l *admitv1.Limit) bool { return l.GetName() == keysLimit })
}

// FullBuckets returns the KEY buckets without room. An explanation lists limits.keys right
// after each of them.
func FullBuckets(limits []*admitv1.ConsultedLimit) (names []string) {
	for i := 1; i < len(limits); i++ {
		if before := limits[i-1].GetLimit(); limits[i].GetLimit().GetName() == keysLimit && before.GetScope() == admitv1.Limit_SCOPE_KEY {
			names = append(names, before.GetName())
		}
	}
	return names
}

// KeysFullText says what makes room in those buckets. No release does.
func KeysFullText(buckets []string) string {
	where := "a KEY bucket"
	if len(buckets) > 0 {
		where = "bucket " + strings.Join(buckets, " and bucket ")
	}
	return "no room for a new value in " + where + " until another has refilled; raise the pool's limits.keys"
}
