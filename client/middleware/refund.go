package middleware

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc/codes"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// WithRefundStatus makes [HTTP] refund a request if refund returns true for its response status, such as a 5xx. A
// panic before the status is written counts as 500. A grant from [client.WithShares] is never refunded.
func WithRefundStatus(refund func(status int) bool) Option {
	return func(l *limiter) { l.refundStatus = refund }
}

// WithRefundCode is [WithRefundStatus] for the interceptors. A handler that panics is not refunded.
func WithRefundCode(refund func(codes.Code) bool) Option {
	return func(l *limiter) { l.refundCode = refund }
}

var errNotRefunded = errors.New("a request was not refunded, because the cluster had forgotten it; raise limits.ended_permits, or set Work.Settle")

// maxEarlierGrants is the most that an Acquire may list.
const maxEarlierGrants = 8

// charge is what one middleware (a "limit") has charged for a request. Stacked middlewares link their charges
// through the request's context. A charge is refunded if a later limit of the same pool and tenant refuses the
// request. A limit of another pool or tenant keeps its charge, because it may be meant to count refused requests
// too.
type charge struct {
	earlier *charge
	work    client.Work
	// first is set if no other limit has followed the earlier one. A grant pays towards one piece of work, so a handler
	// that passes a limit several times pays in full from the second.
	first    bool
	followed atomic.Bool
	// granted is set before the handler runs, unless the limit failed open.
	granted bool
	// Later limits set these flags, possibly from other goroutines. refused means that a later limit refused the
	// request. refund means that the refusing limit had the same pool and tenant. ran means that a later limit served
	// the request, which prevents that refund.
	refused, refund, ran atomic.Bool
	// waived means that the response has a status that this limit refunds.
	waived atomic.Bool
}

// chargeKey is the context key of a request's latest charge. It includes the request's URI or method, because a
// handler can pass its context to another request.
type chargeKey struct{ target string }

// withCharge adds a limit's charge to those of the request. Exempt work has none.
func withCharge(ctx context.Context, target string, w *client.Work) (context.Context, *charge) {
	if *w == Exempt {
		return ctx, nil
	}
	c := &charge{work: *w}
	c.earlier, _ = ctx.Value(chargeKey{target}).(*charge)
	c.first = c.earlier != nil && !c.earlier.followed.Swap(true)
	return context.WithValue(ctx, chargeKey{target}, c), c
}

func (c *charge) refunded() bool {
	return c != nil && (c.waived.Load() || (c.refund.Load() && !c.ran.Load()))
}

func (c *charge) samePayer(other *charge) bool {
	return c.work.Pool == other.work.Pool && c.work.Tenant == other.work.Tenant
}

// earlierGrants describes the request's latest grants in the same pool and tenant, so that a shared bucket is charged once.
func (c *charge) earlierGrants() (grants []*admitv1.EarlierGrant) {
	for later := c; later.first && len(grants) < maxEarlierGrants; later = later.earlier {
		e := later.earlier
		if !e.granted || e.waived.Load() || !c.samePayer(e) {
			continue
		}
		w := &e.work
		grant := &admitv1.EarlierGrant{Category: w.Category, Costs: w.Costs.Map(), Keys: w.Keys.Map(), RateOnly: w.RateOnly}
		if w.Cost != 0 {
			grant.Cost = new(w.Cost)
		}
		grants = append(grants, grant)
	}
	return grants
}

// end tells the earlier limits whether this one refused the request.
func (c *charge) end(refused bool) {
	for e := c.earlier; e != nil; e = e.earlier {
		if refused {
			e.refused.Store(true)
			e.refund.CompareAndSwap(false, c.samePayer(e))
		} else if !c.refused.Load() {
			e.ran.Store(true)
		}
	}
}

// serveRefundable is like serve, but refunds the charge if a later limit of the same pool and tenant refuses
// the request, or its status is refundable. c is nil for exempt work.
func (l *limiter) serveRefundable(ctx context.Context, c *charge, w client.Work, handler func(context.Context, *client.Permit) error) (r *rejection) {
	if c == nil {
		return l.serve(ctx, w, nil, handler)
	}
	defer func() { c.end(r != nil) }()
	w.ExplainDenial = true
	admitted := func(ctx context.Context, p *client.Permit) error {
		c.granted = p != nil
		return handler(ctx, p)
	}
	if onlyTakesTokens(&w) {
		// To save a call, release only if there is a refund or a cost to report. The permit holds no slot, so losing
		// it does not stop the handler.
		w.Settle, w.ReleaseOptional = true, true
		w.ReportLimits = w.ReportLimits || l.refundStatus != nil || l.refundCode != nil // so that a sidecar asks the cluster
		return l.serve(ctx, w, c.earlierGrants(), func(_ context.Context, p *client.Permit) error {
			_ = admitted(ctx, p)
			return c.outcome(nil)
		})
	}
	return l.serve(ctx, w, c.earlierGrants(), func(ctx context.Context, p *client.Permit) error { return c.outcome(admitted(ctx, p)) })
}

func onlyTakesTokens(w *client.Work) bool { return w.RateOnly && !w.Settle }

// outcome returns the handler's error, unless the charge is refunded.
func (c *charge) outcome(err error) error {
	if c.refunded() {
		return client.NotStarted{}
	}
	return err
}
