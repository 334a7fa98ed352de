package middleware

import (
	"context"
	"net/http"
	"time"

	"github.com/admitd/admit/internal/rpc/limitheaders"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Kind is what a limit restricts.
type Kind string

// The kinds of limits.
const (
	// Rate is a refilling bucket, or a window of less than an hour.
	Rate Kind = "rate"
	// Quota is a one_shot bucket, or a calendar or sliding window of an hour or more.
	Quota Kind = "quota"
	// Concurrency is a cap on slots, a lock or a concurrent bucket.
	Concurrency Kind = "concurrency"
	// Other is anything else, such as a pause.
	Other Kind = "other"
)

// Refusal says why a request was denied.
type Refusal struct {
	// Limit is the name of a bucket, or of a setting such as max_active.
	Limit string
	Kind  Kind
	// Shared means that all tenants share the limit, so a better plan would not lift it.
	Shared bool
	// ResetsIn is the time until the limit allows the request, or 0 if time alone does not help.
	ResetsIn time.Duration
}

// WithRefusalHandler makes [HTTP] call respond instead of writing its 429. Any Retry-After and RateLimit
// headers are already set.
func WithRefusalHandler(respond func(http.ResponseWriter, *http.Request, Refusal)) Option {
	return func(l *limiter) { l.refusalHandler = respond }
}

// WithRefusalError makes the interceptors fail a denied call with the error that fail returns, unless that is nil.
func WithRefusalError(fail func(context.Context, Refusal) error) Option {
	return func(l *limiter) { l.refusalError = fail }
}

func refusalOf(shed *admitv1.Shed) Refusal {
	d := shed.GetDenial()
	if d == nil && len(shed.GetBlocking()) > 0 { // a shed that is still queued, or that a Limiter remembered for an outage
		d = &admitv1.Denial{Limit: shed.Blocking[0].GetName(), Scope: shed.Blocking[0].GetScope(), ResetsIn: shed.GetRetryAfter()}
	}
	r := Refusal{Limit: d.GetLimit(), Kind: Other, Shared: limitheaders.Shared(d.GetScope()), ResetsIn: d.GetResetsIn().AsDuration()}
	switch d.GetKind() {
	case admitv1.LimitKind_LIMIT_KIND_RATE:
		r.Kind = Rate
	case admitv1.LimitKind_LIMIT_KIND_QUOTA:
		r.Kind = Quota
	case admitv1.LimitKind_LIMIT_KIND_CONCURRENCY:
		r.Kind = Concurrency
	}
	return r
}
