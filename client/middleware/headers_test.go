package middleware

import (
	"net/http"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/rpc/limitheaders"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestDenialHeaders(t *testing.T) {
	bucket := func(capacity, used, reserve int64, wait time.Duration) *admitv1.Limit {
		l := &admitv1.Limit{Name: "rate", Capacity: capacity, Used: used, Reserve: reserve, Asked: 5}
		if wait > 0 {
			l.RetryAfter = durationpb.New(wait)
		}
		return l
	}
	slots := &admitv1.Limit{Name: "max_active", Capacity: 2, Used: 2, Asked: 1}
	for name, tc := range map[string]struct {
		blocking []*admitv1.Limit
		want     [3]string
	}{
		"no bucket":    {[]*admitv1.Limit{slots, {Name: "limits.keys"}}, [3]string{}},
		"longest wait": {[]*admitv1.Limit{slots, bucket(9, 9, 0, time.Second), bucket(10, 7, 0, 2100*time.Millisecond)}, [3]string{"10", "3", "3"}},
		"no refill":    {[]*admitv1.Limit{bucket(9, 9, 0, time.Hour), bucket(10, 10, 0, 0)}, [3]string{"10", "0", ""}},
		"reserve":      {[]*admitv1.Limit{bucket(10, 4, 4, time.Second)}, [3]string{"10", "2", "1"}},
		"debt":         {[]*admitv1.Limit{bucket(10, 15, 0, time.Second)}, [3]string{"10", "0", "1"}},
	} {
		var buckets []*admitv1.BucketLimit
		for _, l := range tc.blocking {
			if l.Name == "rate" {
				buckets = append(buckets, &admitv1.BucketLimit{Bucket: l.Name, Capacity: l.Capacity})
			}
		}
		h := http.Header{}
		limitheaders.Describe(h, buckets, tc.blocking)
		if got := [3]string{h.Get("RateLimit-Limit"), h.Get("RateLimit-Remaining"), h.Get("RateLimit-Reset")}; got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
