// Package middleware applies admit's limits to net/http and gRPC servers.
//
// Each request runs under a permit, which is renewed until the handler returns. To ask it
// to stop, the request's context is cancelled with a cause that matches [client.ErrPermitLost].
// For a plain rate limit, set RateOnly in the [client.Work].
//
// After three requests in a row find admit unavailable, a circuit breaker opens. Requests then
// fail at once, or pass with [WithFailOpen], until admit responds to any Acquire, Renew or Release of the client.
package middleware

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/failover"
	"github.com/admitd/admit/internal/outage"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Option configures a middleware or an interceptor.
type Option func(*limiter)

// WithFailOpen serves requests without a permit during an outage, which means that no Acquire, Renew or Release of
// the client has had a response for the timeout (see [WithTimeout]). If admit or this process is only busy, a request
// still waits for its decision, and is rejected after the client's retry period.
//
// During an outage, a request with the same pool, tenant, category and keys as a denied one is still
// denied until that denial's retry time. A running request is not cancelled if its permit expires in an
// outage.
func WithFailOpen() Option { return func(l *limiter) { l.failOpen = true } }

// failOpenTimeout is the default of WithTimeout under WithFailOpen.
const failOpenTimeout = 250 * time.Millisecond

// WithTimeout sets the Timeout of each [client.Work] that has none: how long a request waits
// for a decision beyond its MaxWait or, with [WithFailOpen], how long admit may be silent. The
// default is 250 ms with [WithFailOpen], and otherwise the client's retry period.
func WithTimeout(d time.Duration) Option { return func(l *limiter) { l.timeout = d } }

// WithStats counts the requests that got no decision in stats. Several middlewares can share one Stats.
func WithStats(stats *Stats) Option { return func(l *limiter) { l.stats = stats } }

// WithLogger sets the logger for failed calls to admit. The default is [slog.Default].
func WithLogger(log *slog.Logger) Option { return func(l *limiter) { l.log = log } }

// WithoutRateLimitHeaders stops [HTTP] from writing RateLimit headers. Use it to keep the limits private,
// or to let a sidecar grant requests from leased tokens or its fallback: with headers, a sidecar sends
// every request to the cluster. A client with [client.WithShares] estimates the headers instead.
func WithoutRateLimitHeaders() Option { return func(l *limiter) { l.noHeaders = true } }

type limiter struct {
	client    *client.Client
	failOpen  bool
	noHeaders bool
	timeout   time.Duration
	log       *slog.Logger
	stats     *Stats
	refusals  *outage.Refusals
	breaker   breaker

	// These are pointers so that limiter stays comparable. The released API exposes it through Option.
	servedLog, rejectedLog, errorLog *failureLog
	*hooks
}

// hooks are the application's functions. Each may be nil.
type hooks struct {
	refusalHandler func(http.ResponseWriter, *http.Request, Refusal)
	refusalError   func(context.Context, Refusal) error
	refundStatus   func(int) bool
	refundCode     func(codes.Code) bool
}

func newLimiter(c *client.Client, opts []Option) *limiter {
	l := &limiter{client: c, log: slog.Default(), stats: new(Stats), refusals: &failover.Of(c).Outage.Refusals, hooks: new(hooks)}
	l.servedLog, l.rejectedLog, l.errorLog = new(failureLog), new(failureLog), new(failureLog)
	for _, o := range opts {
		o(l)
	}
	if l.failOpen && l.timeout <= 0 {
		l.timeout = failOpenTimeout
	}
	l.breaker.log, l.breaker.stats, l.breaker.life = l.log, l.stats, &failover.Of(c).Outage.Life
	return l
}

// rejection is the response to a request that was not served. It goes to the server's
// callers, so its message reveals nothing about the policy or the cluster.
type rejection struct {
	code       codes.Code
	message    string
	retryAfter time.Duration // 0 if there is no delay to suggest
	shed       *admitv1.Shed // nil unless admit denied it
	cause      error
}

// Exempt is the Work of a request that passes without a limit. The zero Work is an error, because a lookup of an
// unknown caller returns that.
var Exempt = client.Work{Pool: "(exempt)"}

var errNoTenant = errors.New("the request's Work.Tenant is empty: reject unknown callers before this limit, or return middleware.Exempt to exempt the request")

// tryDoAfter is [client.Client.TryDo] for work that already has grants.
type tryDoAfter = func(context.Context, client.Work, []*admitv1.EarlierGrant, func(context.Context, *client.Permit) error) error

// serve either runs the handler, with a nil permit if it needs none or fails open, or returns a rejection.
func (l *limiter) serve(ctx context.Context, w client.Work, earlier []*admitv1.EarlierGrant, handler func(context.Context, *client.Permit) error) *rejection {
	if w == Exempt {
		_ = handler(ctx, nil) // there is no permit to report an outcome for
		return nil
	}
	if w.Tenant == "" { // checked here, so that it cannot fail open
		l.errorLog.add(ctx, l.log, errNoTenant, "pool", w.Pool)
		return rejectionFor(errNoTenant)
	}
	if oversized(&w) {
		return invalid(status.Errorf(codes.InvalidArgument, "the tenant, category or a key is longer than %d bytes", maxTextBytes), len(w.Tenant) > maxTextBytes)
	}
	if err := l.breaker.refusal(); err != nil {
		return l.serveUndecided(ctx, w, err, handler)
	}
	w.Timeout, w.WaitWhileBusy = cmp.Or(w.Timeout, l.timeout), w.WaitWhileBusy || l.failOpen
	served := false
	err := failover.Of(l.client).TryDoAfter.(tryDoAfter)(ctx, w, earlier, func(held context.Context, p *client.Permit) error {
		served = true
		l.breaker.granted()
		l.refusals.Forget(requestOf(&w))
		if l.failOpen && p.State == admitv1.PermitState_PERMIT_STATE_LIVE {
			return l.surviveOutage(ctx, held, w, p, handler)
		}
		return handler(held, p)
	})
	if served {
		if w.ReleaseOptional && errors.Is(err, client.ErrPermitLost) {
			l.errorLog.add(ctx, l.log, errNotRefunded, "pool", w.Pool)
		}
		return nil // a failed release must not fail finished work
	}
	r := rejectionFor(err)
	switch {
	case ended(ctx):
	case r.code == codes.Unavailable && busy(&w, err):
		l.countRejected(ctx, w, err)
		r.retryAfter = busyRetryAfter
	case r.code == codes.Unavailable:
		l.breaker.failed(err, func() bool { return l.responds(w) })
		return l.serveUndecided(ctx, w, err, handler)
	case r.code == codes.ResourceExhausted:
		if shed, ok := errors.AsType[*client.ShedError](err); ok && l.failOpen {
			l.refusals.Remember(requestOf(&w), shed.Shed)
		}
	default:
		l.errorLog.add(ctx, l.log, err, "pool", w.Pool)
	}
	return r
}

// tenantRule states the rule instead of quoting the name, which may be an API key.
const tenantRule = ": the tenant must be 1 to 254 bytes of letters, digits and . _ : / - @ + | = ' & # % ! ~"

func invalid(cause error, tenant bool) *rejection {
	r := &rejection{code: codes.InvalidArgument, message: "invalid tenant, key or cost", cause: cause}
	if tenant {
		r.message += tenantRule
	}
	return r
}

// maxTextBytes is more than admit accepts in any text field of a Work.
const maxTextBytes = 1 << 10

// oversized reports whether the tenant, the category or a key is far too long. Such a request is rejected
// locally, because sending it could time out and so fail open.
func oversized(w *client.Work) bool {
	longest := max(len(w.Tenant), len(w.Category), len(w.LockKey), len(w.DedupeKey))
	for _, value := range w.Keys.Map() {
		longest = max(longest, len(value))
	}
	return longest > maxTextBytes
}

// ended reports whether the request is over. gRPC can report a deadline before the context's timer fires.
func ended(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || (ok && !time.Now().Before(deadline))
}

// shorten bounds an error's text, which quotes the request.
func shorten(err error) string { return fmt.Sprintf("%.1000v", err) }

// misspeltKey reports whether admit rejected the name of a key. The application chose that, unlike the key's value.
func misspeltKey(err error) bool {
	return errinfo.RejectsField(err, "keys") && errinfo.Metadata(err)["key"] != ""
}

func rejectionFor(err error) *rejection {
	if shed, ok := errors.AsType[*client.ShedError](err); ok {
		wait, _ := shed.RetryAfter()
		return &rejection{codes.ResourceExhausted, "too many requests", wait, shed.Shed, err}
	}
	st := status.Convert(err)
	switch code := st.Code(); {
	case code == codes.Unavailable, code == codes.DeadlineExceeded,
		code == codes.ResourceExhausted && len(st.Details()) > 0: // overload; an oversized message has no details
		return &rejection{code: codes.Unavailable, message: ErrUnavailable.Error(), cause: err}
	case code == codes.InvalidArgument && !misspeltKey(err), code == codes.ResourceExhausted:
		return invalid(err, errinfo.RejectsField(err, "tenant"))
	default:
		return &rejection{code: codes.Internal, message: "admission check failed", cause: err}
	}
}
