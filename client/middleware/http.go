package middleware

import (
	"context"
	"net/http"

	"google.golang.org/grpc/codes"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/rpc/limitheaders"
)

var httpStatus = map[codes.Code]int{
	codes.ResourceExhausted: http.StatusTooManyRequests,
	codes.InvalidArgument:   http.StatusBadRequest,
	codes.Unavailable:       http.StatusServiceUnavailable,
	codes.Internal:          http.StatusInternalServerError,
}

// HTTP returns middleware that responds to a denied request with 429 and, if waiting can help, Retry-After. work
// describes each request. Only [Exempt] exempts it, and any other Work without a Tenant gets 500.
//
// By default the permit's outcome is DONE, whatever the response status, unless the handler panics. So a handler
// that stops early fails with panic(http.ErrAbortHandler), or with a status for [WithRefundStatus]. If a later middleware
// with the same pool and tenant denies the request, the outcome is NOT_STARTED, which refunds the permit. There is no
// refund of leased tokens. A bucket that two such middlewares share is charged once, with the larger cost. Make one of
// them RateOnly, or the request takes two slots.
//
// The permit is held until the handler returns, even if the caller has disconnected. It is released earlier if the
// handler hijacks the connection for an upgrade, or writes the last byte of its Content-Length. The end of the
// response waits for the release, up to the work's Timeout, so that the caller's next request finds the slot free.
//
// A caller that disconnects while it is queued leaves the queue. Over HTTP/1, that is noticed only if the body is at
// most 64 KiB and of known length, because such a body is read before the wait.
//
// Responses get RateLimit and RateLimit-Policy, and the older RateLimit-Limit, RateLimit-Remaining
// and RateLimit-Reset, for the tenant's buckets, or the shared ones if it has none. See
// [WithoutRateLimitHeaders], [WithRefusalHandler] and [WithRefundStatus].
func HTTP(c *client.Client, work func(*http.Request) client.Work, opts ...Option) func(http.Handler) http.Handler {
	l := newLimiter(c, opts)
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			job := work(r)
			if job != Exempt && !l.noHeaders {
				job.ReportLimits = true
			}
			if job.MaxWait > 0 {
				r = readAhead(r)
			}
			rejected := l.serveHTTP(w, r, job, next)
			if rejected == nil {
				return
			}
			if rejected.retryAfter > 0 {
				w.Header().Set("Retry-After", limitheaders.WholeSeconds(rejected.retryAfter))
			}
			if !l.noHeaders {
				limitheaders.Describe(w.Header(), rejected.shed.GetDenial().GetBuckets(), rejected.shed.GetBlocking())
			}
			if rejected.shed != nil && l.refusalHandler != nil {
				l.refusalHandler(w, r, refusalOf(rejected.shed))
				return
			}
			http.Error(w, rejected.message, httpStatus[rejected.code])
		})
	}
}

func (l *limiter) serveHTTP(w http.ResponseWriter, r *http.Request, job client.Work, next http.Handler) *rejection {
	run := func(ctx context.Context, p *client.Permit, w http.ResponseWriter) {
		if p != nil && !l.noHeaders {
			limitheaders.Describe(w.Header(), p.Limits(), nil)
		}
		next.ServeHTTP(w, r.WithContext(ctx))
	}
	ctx, charged := withCharge(r.Context(), r.RequestURI, &job)
	if charged == nil || (onlyTakesTokens(&job) && l.refundStatus == nil) { // the response cannot affect the permit, so it is not watched
		return l.serveRefundable(ctx, charged, job, func(ctx context.Context, p *client.Permit) error {
			run(ctx, p, w)
			return nil
		})
	}
	return l.serveUntilReleased(ctx, charged, job, func(ctx context.Context, p *client.Permit, release func()) {
		resp := &response{request: r, header: w.Header(), ending: release, started: func(status int) {
			charged.waived.Store(l.refundStatus != nil && l.refundStatus(status))
		}}
		defer resp.start(http.StatusInternalServerError) // takes effect only if the handler panics
		run(ctx, p, resp.watch(w))
		resp.start(http.StatusOK)
	})
}
