package middleware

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

// otherLimits are the limits of a denial that are not buckets, besides "limits.*".
var otherLimits = []string{
	"max_active", "lane_max_active", "preferred_active", "leave_slots",
	"paused", "yield", "lock_key", "dedupe_key", "waiting",
}

// writeGrantHeaders describes the bucket with the smallest fraction left.
func writeGrantHeaders(h http.Header, limits []*admitv1.BucketLimit) {
	if len(limits) == 0 {
		return
	}
	left := func(l *admitv1.BucketLimit) float64 {
		return float64(l.GetRemaining()) / float64(max(l.GetCapacity(), 1))
	}
	l := slices.MinFunc(limits, func(a, b *admitv1.BucketLimit) int { return cmp.Compare(left(a), left(b)) })
	writeHeaders(h, l.GetBucket(), l.GetCapacity(), l.GetRemaining(), l.GetFullIn())
}

// writeDenialHeaders describes the bucket that blocks the request longest, if any does.
func writeDenialHeaders(h http.Header, blocking []*admitv1.Limit) {
	buckets := slices.DeleteFunc(slices.Clone(blocking), func(l *admitv1.Limit) bool {
		return slices.Contains(otherLimits, l.GetName()) || strings.HasPrefix(l.GetName(), "limits.")
	})
	if len(buckets) == 0 {
		return
	}
	wait := func(l *admitv1.Limit) time.Duration {
		if l.GetRetryAfter() == nil {
			return math.MaxInt64
		}
		return l.GetRetryAfter().AsDuration()
	}
	l := slices.MaxFunc(buckets, func(a, b *admitv1.Limit) int { return cmp.Compare(wait(a), wait(b)) })
	writeHeaders(h, l.GetName(), l.GetCapacity(), l.GetCapacity()-l.GetUsed()-l.GetReserve(), l.GetRetryAfter())
}

// maxFieldInteger is the largest integer in an HTTP structured field.
const maxFieldInteger = 999_999_999_999_999

// writeHeaders writes the current IETF fields, and the three of the earlier drafts. Bucket names are ASCII.
func writeHeaders(h http.Header, bucket string, limit, remaining int64, reset *durationpb.Duration) {
	remaining = max(remaining, 0)
	h.Set("RateLimit-Limit", strconv.FormatInt(limit, 10))
	h.Set("RateLimit-Remaining", strconv.FormatInt(remaining, 10))
	state := fmt.Sprintf("%q;r=%d", bucket, min(remaining, maxFieldInteger))
	if reset != nil {
		h.Set("RateLimit-Reset", wholeSeconds(reset.AsDuration()))
		state += ";t=" + wholeSeconds(reset.AsDuration())
	}
	h.Set("RateLimit-Policy", fmt.Sprintf("%q;q=%d", bucket, min(limit, maxFieldInteger)))
	h.Set("RateLimit", state)
}

// wholeSeconds rounds up, so that a caller who waits this long has waited enough.
func wholeSeconds(d time.Duration) string {
	return strconv.FormatInt(int64(math.Ceil(d.Seconds())), 10)
}
