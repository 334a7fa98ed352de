package middleware

import (
	"context"
	"sync/atomic"

	"github.com/admitd/admit/client"
)

// charge is what one limit takes for a request. It is refunded if a later limit of the same pool and tenant
// refuses the request. A limit of another pool or tenant may need to count refusals.
type charge struct {
	earlier      *charge
	pool, tenant string
	// Later limits set these, possibly from other goroutines. ran means that one has let its handler run.
	refused, refund, ran atomic.Bool
}

// chargeKey has the request's URI or method, because a handler can pass its context to another request.
type chargeKey struct{ target string }

// withCharge adds a limit's charge to those of the request. Exempt work has none.
func withCharge(ctx context.Context, target string, w *client.Work) (context.Context, *charge) {
	if *w == (client.Work{}) {
		return ctx, nil
	}
	c := &charge{pool: w.Pool, tenant: w.Tenant}
	c.earlier, _ = ctx.Value(chargeKey{target}).(*charge)
	return context.WithValue(ctx, chargeKey{target}, c), c
}

func (c *charge) refunded() bool { return c != nil && c.refund.Load() && !c.ran.Load() }

// end tells the earlier limits whether this one refused the request.
func (c *charge) end(refused bool) {
	for e := c.earlier; e != nil; e = e.earlier {
		if refused {
			e.refused.Store(true)
			e.refund.CompareAndSwap(false, e.pool == c.pool && e.tenant == c.tenant)
		} else if !c.refused.Load() {
			e.ran.Store(true)
		}
	}
}

// serveRefundable is serve for a request that pays only if it reaches its handler.
func (l *limiter) serveRefundable(ctx context.Context, c *charge, w client.Work, handler func(context.Context, *client.Permit) error) (r *rejection) {
	if c == nil {
		return l.serve(ctx, w, handler)
	}
	defer func() { c.end(r != nil) }()
	if w.RateOnly && !w.Settle && w.RequestID == "" && !l.client.MayGrantLocally(w) {
		return l.serveRateOnly(ctx, c, w, handler)
	}
	return l.serve(ctx, w, func(ctx context.Context, p *client.Permit) error {
		if err := handler(ctx, p); !c.refunded() {
			return err
		}
		return client.NotStarted{}
	})
}

// serveRateOnly takes the tokens with a live permit, since only a release refunds them. That permit guards
// nothing, so its loss does not cancel the handler, and the response waits only for a refund.
func (l *limiter) serveRateOnly(ctx context.Context, c *charge, w client.Work, handler func(context.Context, *client.Permit) error) *rejection {
	w.Settle = true
	granted, outcome, served := make(chan *client.Permit), make(chan error), make(chan *rejection, 1)
	go func() {
		served <- l.serve(ctx, w, func(_ context.Context, p *client.Permit) error {
			granted <- p
			return <-outcome
		})
	}()
	select {
	case rejected := <-served:
		return rejected
	case p := <-granted:
		defer close(outcome)
		if _ = handler(ctx, p); c.refunded() { // rate-only work has no outcome of its own
			outcome <- client.NotStarted{}
			<-served
		}
		return nil
	}
}
