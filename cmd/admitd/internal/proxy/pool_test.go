package proxy

import (
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestConcurrentBucketIsPausedOnlyWithoutARate(t *testing.T) {
	buckets := []*admitv1.Bucket{
		{Name: "calls", Scope: admitv1.Bucket_POOL, Concurrent: true, Categories: []string{"large", "small"}},
		{Name: "rate", Scope: admitv1.Bucket_POOL, Share: &admitv1.TokenShare{}, Categories: []string{"large"}},
	}
	for category, want := range map[string]string{"large": "rate", "small": "calls"} {
		// A call from leased tokens would bypass the cap.
		if l := new(pool).limitsOf(buckets, category); l.own != want || l.shared {
			t.Errorf("%s: a 429 pauses %q and shared is %t, want %q and false", category, l.own, l.shared, want)
		}
	}
}
