// Package limitheaders writes the RateLimit headers of the Go middleware and the forward-auth endpoint.
package limitheaders

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Describe writes the RateLimit headers of a request with these buckets, of which some may be blocking it.
//
// The policy lists the tenant's own buckets, or the shared ones if it has none, so it is the same in every response.
// The other headers describe the listed bucket that blocks longest, or else the one with the smallest fraction left.
func Describe(h http.Header, buckets []*admitv1.BucketLimit, blocking []*admitv1.Limit) {
	own := slices.DeleteFunc(slices.Clone(buckets), func(b *admitv1.BucketLimit) bool { return Shared(b.GetScope()) })
	if len(own) > 0 {
		buckets = own
	}
	if len(buckets) == 0 {
		return
	}
	writePolicy(h, buckets)
	blocking = slices.DeleteFunc(slices.Clone(blocking), func(l *admitv1.Limit) bool {
		return !slices.ContainsFunc(buckets, func(b *admitv1.BucketLimit) bool { return b.GetBucket() == l.GetName() })
	})
	if len(blocking) > 0 {
		l := slices.MaxFunc(blocking, func(a, b *admitv1.Limit) int { return cmp.Compare(blocksFor(a), blocksFor(b)) })
		writeHeaders(h, l.GetName(), l.GetCapacity(), l.GetCapacity()-l.GetUsed()-l.GetReserve(), l.GetRetryAfter())
		return
	}
	b := slices.MinFunc(buckets, func(a, b *admitv1.BucketLimit) int { return cmp.Compare(fractionLeft(a), fractionLeft(b)) })
	writeHeaders(h, b.GetBucket(), b.GetCapacity(), b.GetRemaining(), b.GetFullIn())
}

func fractionLeft(b *admitv1.BucketLimit) float64 {
	return float64(b.GetRemaining()) / float64(max(b.GetCapacity(), 1))
}

func blocksFor(l *admitv1.Limit) time.Duration {
	if l.GetRetryAfter() == nil {
		return math.MaxInt64
	}
	return l.GetRetryAfter().AsDuration()
}

func writePolicy(h http.Header, buckets []*admitv1.BucketLimit) {
	items := make([]string, len(buckets))
	for i, b := range buckets {
		items[i] = fmt.Sprintf("%q;q=%d", b.GetBucket(), min(b.GetCapacity(), maxFieldInteger))
		if b.GetKind() == admitv1.LimitKind_LIMIT_KIND_CONCURRENCY {
			items[i] += `;qu="concurrent-requests"`
		} else if b.GetWindow() != nil {
			items[i] += ";w=" + WholeSeconds(b.GetWindow().AsDuration())
		}
	}
	h.Set("RateLimit-Policy", strings.Join(items, ", "))
}

// maxFieldInteger is the largest integer in an HTTP structured field.
const maxFieldInteger = 999_999_999_999_999

// writeHeaders writes the current IETF field, and the three of the earlier drafts. Bucket names are ASCII.
func writeHeaders(h http.Header, bucket string, limit, remaining int64, reset *durationpb.Duration) {
	remaining = max(remaining, 0)
	h.Set("RateLimit-Limit", strconv.FormatInt(limit, 10))
	h.Set("RateLimit-Remaining", strconv.FormatInt(remaining, 10))
	state := fmt.Sprintf("%q;r=%d", bucket, min(remaining, maxFieldInteger))
	h.Del("RateLimit-Reset") // of an earlier limit
	if reset != nil {
		h.Set("RateLimit-Reset", WholeSeconds(reset.AsDuration()))
		state += ";t=" + WholeSeconds(reset.AsDuration())
	}
	h.Set("RateLimit", state)
}

// WholeSeconds rounds up, so that a caller who waits this long has waited enough.
func WholeSeconds(d time.Duration) string {
	return strconv.FormatInt(int64(math.Ceil(d.Seconds())), 10)
}

// Shared reports whether all tenants share a limit of that scope.
func Shared(s admitv1.Limit_Scope) bool {
	return s == admitv1.Limit_SCOPE_POOL || s == admitv1.Limit_SCOPE_LANE
}
