package convert

import (
	"net/http"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/limitheaders"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var limitKinds = []admitv1.LimitKind{
	admission.KindRate:        admitv1.LimitKind_LIMIT_KIND_RATE,
	admission.KindQuota:       admitv1.LimitKind_LIMIT_KIND_QUOTA,
	admission.KindConcurrency: admitv1.LimitKind_LIMIT_KIND_CONCURRENCY,
}

func writeBucketLimits(levels []admission.TakeLevel) (out []*admitv1.BucketLimit) {
	for _, l := range levels {
		b := &admitv1.BucketLimit{
			Bucket: l.Bucket, Scope: writeScope(l.Scope, l.AllTenants), Capacity: l.Capacity, Remaining: l.Left, FullIn: Given(l.FullIn), Money: l.Money,
			Refundable: l.Refundable, Kind: limitKinds[l.Kind],
		}
		if l.Window > 0 {
			b.Window = durationpb.New(l.Window)
		}
		if l.NextIn > 0 {
			b.NextIn = durationpb.New(l.NextIn)
		}
		out = append(out, b)
	}
	return out
}

func writeDenial(shed *admission.Shed, levels []admission.TakeLevel) *admitv1.Denial {
	cause, kind := shed.Cause(levels)
	return &admitv1.Denial{
		Limit: cause.Name, Kind: limitKinds[kind], Scope: writeScope(cause.Scope, cause.AllTenants), ResetsIn: Given(cause.RetryAfter),
		Buckets: writeBucketLimits(levels),
	}
}

// WriteLimitHeaders returns the RateLimit headers of a request, and Retry-After unless retryAfter is 0.
func WriteLimitHeaders(levels []admission.TakeLevel, blocking []admission.Limit, retryAfter time.Duration) http.Header {
	limits := make([]*admitv1.Limit, len(blocking))
	for i, l := range blocking {
		limits[i] = writeLimit(l)
	}
	h := http.Header{}
	limitheaders.Describe(h, writeBucketLimits(levels), limits)
	if retryAfter > 0 {
		h.Set("Retry-After", limitheaders.WholeSeconds(retryAfter))
	}
	return h
}
