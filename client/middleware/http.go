package middleware

import (
	"context"
	"net/http"

	"google.golang.org/grpc/codes"

	"github.com/admitd/admit/client"
)

var httpStatus = map[codes.Code]int{
	codes.ResourceExhausted: http.StatusTooManyRequests,
	codes.InvalidArgument:   http.StatusBadRequest,
	codes.Unavailable:       http.StatusServiceUnavailable,
	codes.Internal:          http.StatusInternalServerError,
}

// HTTP returns middleware that responds to a denied request with 429 and, if waiting
// can help, Retry-After. work describes each request; the zero Work exempts it.
// The permit's outcome is DONE, whatever the response status, unless the handler panics.
//
// Responses get RateLimit and RateLimit-Policy, and the older RateLimit-Limit, RateLimit-Remaining
// and RateLimit-Reset, for the bucket with the smallest fraction left or, on a 429, for the bucket
// that blocks the request longest. See [WithoutRateLimitHeaders].
func HTTP(c *client.Client, work func(*http.Request) client.Work, opts ...Option) func(http.Handler) http.Handler {
	l := newLimiter(c, opts)
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			job := work(r)
			if job != (client.Work{}) && !l.noHeaders {
				job.ReportLimits = true
			}
			rejected := l.serve(r.Context(), job, func(ctx context.Context, p *client.Permit) error {
				if p != nil && !l.noHeaders {
					writeGrantHeaders(w.Header(), p.Limits())
				}
				next.ServeHTTP(w, r.WithContext(ctx))
				return nil
			})
			if rejected == nil {
				return
			}
			if rejected.retryAfter > 0 {
				w.Header().Set("Retry-After", wholeSeconds(rejected.retryAfter))
			}
			if !l.noHeaders {
				writeDenialHeaders(w.Header(), rejected.blocking)
			}
			http.Error(w, rejected.message, httpStatus[rejected.code])
		})
	}
}
