// Package middleware applies admit's limits to net/http and gRPC servers.
//
// Each request runs under a permit, which is renewed until the handler returns. If the
// permit is lost, the request's context is cancelled with cause [client.ErrPermitLost].
// For a plain rate limit, set RateOnly in the [client.Work].
package middleware

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Option configures a middleware or an interceptor.
type Option func(*limiter)

// WithFailOpen serves requests without a permit while admit is unavailable. Denied and
// invalid requests are still rejected.
func WithFailOpen() Option { return func(l *limiter) { l.failOpen = true } }

// WithLogger sets the logger for failed calls to admit. The default is [slog.Default].
func WithLogger(log *slog.Logger) Option { return func(l *limiter) { l.log = log } }

// WithoutRateLimitHeaders stops [HTTP] from writing RateLimit headers. Use it to keep the
// limits private, or to let a sidecar grant requests from its share or fallback: only the
// cluster can report what is left, so with headers every request goes there.
func WithoutRateLimitHeaders() Option { return func(l *limiter) { l.noHeaders = true } }

type limiter struct {
	client    *client.Client
	failOpen  bool
	noHeaders bool
	log       *slog.Logger
}

func newLimiter(c *client.Client, opts []Option) *limiter {
	l := &limiter{client: c, log: slog.Default()}
	for _, o := range opts {
		o(l)
	}
	return l
}

// rejection is the response to a request that was not served. It goes to the server's
// callers, so its message reveals nothing about the policy or the cluster.
type rejection struct {
	code       codes.Code
	message    string
	retryAfter time.Duration // 0 if waiting cannot help
	blocking   []*admitv1.Limit
}

// serve either runs the handler, with a nil permit if it needs none, or returns a rejection.
func (l *limiter) serve(ctx context.Context, w client.Work, handler func(context.Context, *client.Permit) error) *rejection {
	if w == (client.Work{}) {
		_ = handler(ctx, nil) // there is no permit to take the outcome
		return nil
	}
	served := false
	err := l.client.TryDo(ctx, w, func(ctx context.Context, p *client.Permit) error {
		served = true
		return handler(ctx, p)
	})
	if served {
		return nil // a failed release must not fail finished work; the permit expires
	}
	r := rejectionFor(err)
	if ctx.Err() != nil || r.code == codes.ResourceExhausted {
		return r
	}
	l.log.WarnContext(ctx, "admission check failed", "pool", w.Pool, "error", fmt.Sprintf("%.1000v", err)) // it quotes the request
	if l.failOpen && r.code == codes.Unavailable {
		return l.serve(ctx, client.Work{}, handler)
	}
	return r
}

func rejectionFor(err error) *rejection {
	if shed, ok := errors.AsType[*client.ShedError](err); ok {
		wait, _ := shed.RetryAfter()
		return &rejection{codes.ResourceExhausted, "too many requests", wait, shed.Shed.GetBlocking()}
	}
	st := status.Convert(err)
	switch code := st.Code(); {
	case code == codes.Unavailable, code == codes.DeadlineExceeded,
		code == codes.ResourceExhausted && len(st.Details()) > 0: // overload; an oversized message has no details
		return &rejection{code: codes.Unavailable, message: "admission control is unavailable"}
	case code == codes.InvalidArgument, code == codes.ResourceExhausted:
		return &rejection{code: codes.InvalidArgument, message: "invalid tenant, key or cost"}
	default:
		return &rejection{code: codes.Internal, message: "admission check failed"}
	}
}
