package middleware

import (
	"context"
	"math"
	"net/http"
	"strconv"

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
func HTTP(c *client.Client, work func(*http.Request) client.Work, opts ...Option) func(http.Handler) http.Handler {
	l := newLimiter(c, opts)
	return func(next http.Handler) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			rejected := l.serve(r.Context(), work(r), func(ctx context.Context) error {
				next.ServeHTTP(w, r.WithContext(ctx))
				return nil
			})
			if rejected == nil {
				return
			}
			if rejected.retryAfter > 0 {
				w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(rejected.retryAfter.Seconds()))))
			}
			http.Error(w, rejected.message, httpStatus[rejected.code])
		})
	}
}
