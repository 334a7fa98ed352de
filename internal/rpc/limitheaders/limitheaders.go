// Package limitheaders writes the RateLimit headers of the Go middleware, the forward-auth endpoint and the Envoy service.
// client/testdata/headers.json has the cases that it shares with the other SDKs.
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

// Describe writes the RateLimit headers for a request. buckets are the buckets that apply to it, and blocking the
// limits that denied it, if any.
//
// RateLimit-Policy lists the tenant's own buckets, or the shared ones if it has none, whether or not the request
// was denied. The other headers describe the bucket that blocks longest, preferring a listed one. If none blocks, they
// describe the listed bucket with the smallest fraction left.
func Describe(h http.Header, buckets []*admitv1.BucketLimit, blocking []*admitv1.Limit) {
	if len(buckets) == 0 {
		return
	}
	listed := slices.DeleteFunc(slices.Clone(buckets), func(b *admitv1.BucketLimit) bool { return Shared(b.GetScope()) })
	if len(listed) == 0 {
		listed = buckets
	}
	writePolicy(h, listed)
	if l := cmp.Or(longestBlocker(blocking, listed), longestBlocker(blocking, buckets)); l != nil {
		writeState(h, stateOf(l))
		return
	}
	writeState(h, slices.MinFunc(listed, func(a, b *admitv1.BucketLimit) int { return cmp.Compare(fractionLeft(a), fractionLeft(b)) }))
}

// longestBlocker returns the limit that blocks longest among those buckets, or nil.
func longestBlocker(blocking []*admitv1.Limit, buckets []*admitv1.BucketLimit) (longest *admitv1.Limit) {
	for _, l := range blocking {
		among := slices.ContainsFunc(buckets, func(b *admitv1.BucketLimit) bool { return b.GetBucket() == l.GetName() })
		if among && (longest == nil || blocksFor(l) > blocksFor(longest)) {
			longest = l
		}
	}
	return longest
}

// stateOf describes a blocking bucket. Its reset time is when it would allow the request.
func stateOf(l *admitv1.Limit) *admitv1.BucketLimit {
	left := l.GetCapacity() - l.GetUsed() - l.GetReserve()
	if left >= l.GetAsked() { // it blocks although it has enough tokens, as during a pause
		left = 0
	}
	return &admitv1.BucketLimit{Bucket: l.GetName(), Capacity: l.GetCapacity(), Remaining: left, FullIn: l.GetRetryAfter()}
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
		items[i] = PolicyItem(b.GetBucket(), b.GetCapacity(), b.GetWindow())
		if b.GetKind() == admitv1.LimitKind_LIMIT_KIND_CONCURRENCY {
			items[i] += `;qu="concurrent-requests"`
		}
	}
	h.Set("RateLimit-Policy", strings.Join(items, ", "))
}

// writeState writes the RateLimit field, and the RateLimit-Limit, -Remaining and -Reset fields of the earlier IETF
// drafts.
func writeState(h http.Header, b *admitv1.BucketLimit) {
	remaining := max(b.GetRemaining(), 0)
	h.Set("RateLimit", LimitItem(b.GetBucket(), remaining, cmp.Or(b.GetNextIn(), b.GetFullIn())))
	h.Set("RateLimit-Limit", strconv.FormatInt(b.GetCapacity(), 10))
	h.Set("RateLimit-Remaining", strconv.FormatInt(remaining, 10))
	h.Del("RateLimit-Reset") // an earlier limit may have set it
	if b.GetFullIn() != nil {
		h.Set("RateLimit-Reset", WholeSeconds(b.GetFullIn().AsDuration()))
	}
}

// MaxInteger is the largest integer in an HTTP structured field.
const MaxInteger = 999_999_999_999_999

// PolicyItem returns an item of RateLimit-Policy. The name is ASCII, and window may be nil.
func PolicyItem(name string, quota int64, window *durationpb.Duration) string {
	return fmt.Sprintf("%q;q=%d%s", name, min(quota, MaxInteger), secondsParameter("w", window))
}

// LimitItem returns an item of RateLimit, which asks a client to use no more than remaining within window.
// With nothing remaining the client sleeps that long, so the window must then end at the next token.
func LimitItem(name string, remaining int64, window *durationpb.Duration) string {
	return fmt.Sprintf("%q;r=%d%s", name, min(remaining, MaxInteger), secondsParameter("t", window))
}

func secondsParameter(name string, d *durationpb.Duration) string {
	if d == nil {
		return ""
	}
	seconds := d.GetSeconds() // which can exceed a time.Duration
	if d.GetNanos() > 0 {
		seconds++
	}
	return ";" + name + "=" + strconv.FormatInt(seconds, 10)
}

// WholeSeconds rounds up, so that a caller who waits this long has waited enough.
func WholeSeconds(d time.Duration) string {
	return strconv.FormatInt(int64(math.Ceil(d.Seconds())), 10)
}

// Shared reports whether all tenants share a limit of that scope.
func Shared(s admitv1.Limit_Scope) bool {
	return s == admitv1.Limit_SCOPE_POOL || s == admitv1.Limit_SCOPE_LANE || s == admitv1.Limit_SCOPE_KEY_ALL_TENANTS
}
