package proxy

import (
	"context"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A proxy that crashes releases nothing. So a permit can carry a cost_if_lost: what its call would be charged if
// it were cut off now. The request for the permit has the first estimate. Renewals add the account, the reported
// input and the output so far.

// estimatesLoss reports whether the permit needs a cost_if_lost, which is charged if the proxy never releases it.
// Only budgets and the ledger need one.
func (x *exchange) estimatesLoss() bool {
	return x.api.Generates() && (x.plan.policy.ledger != nil || len(x.plan.limits.meters.Budgets) > 0)
}

// costsIfLost returns the costs of a call that is cut off once `after` has passed since it was sent. seen is the usage
// that its response has shown by then.
func (c *call) costsIfLost(p *plan, target int, seen provider.Report, after time.Duration) billing.Costs {
	seen.Usage[provider.Output] += max(c.outputAfter(after, p.bill, target)-seen.Usage.AllOutput(), 0)
	if c.api.Kind == provider.Counted && !seen.Reported {
		seen.Usage = c.route.upstreams[target].cacheHits.apply(c.caller.tenant, p.scope.Model, seen)
	}
	return p.bill.Charge(target, seen).Costs
}

// beforeResponse returns the report of a call that has shown no output.
func (c *call) beforeResponse() provider.Report {
	r := c.api.Expected()
	r.Usage[provider.Output] = 0
	c.api.AssumeTools(&r)
	return r
}

// progress passes a stream's usage so far from the goroutine that reads it to the one that renews the permit.
type progress struct {
	mu   sync.Mutex
	seen provider.Report
}

func (p *progress) note(stream *provider.UsageReader) {
	seen, _ := stream.Report(true, 0)
	seen.Usage, seen.Steps = seen.Total(), nil // do not share Steps, which the reader may still write
	p.mu.Lock()
	defer p.mu.Unlock()
	p.seen = seen
}

func (p *progress) latest() provider.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.seen
}

// lossUpdate returns a permit update with what the attempt would be charged if it were cut off now. Any goroutine may
// call it.
func (a *attempt) lossUpdate(p *plan) client.PermitUpdate {
	cost, meters := a.call.costsIfLost(p, a.to.index, a.progress.latest(), time.Since(a.sentAt)).Split()
	return client.PermitUpdate{CostIfLost: cost, CostsIfLost: meters, LedgerKeys: a.ledgerKeys(p)}
}

// trackAttempt updates a permit with the attempt's account, and periodically with any cost_if_lost, until ctx ends.
func (x *exchange) trackAttempt(ctx context.Context, p *client.Permit, a *attempt) {
	plan, keys := x.plan, a.ledgerKeys(x.plan)
	if keys != nil {
		p.SetLedgerKeys(keys)
	}
	if p.State != admitv1.PermitState_PERMIT_STATE_LIVE || !x.estimatesLoss() {
		return
	}
	prices := x.route.terms.Targets
	outdated := keys != nil || prices[a.to.index] != prices[x.estimatedAt]
	x.estimatedAt = a.to.index
	update := func() {
		_ = a.call.route.pool.client.UpdatePermit(ctx, p.Token, a.lossUpdate(plan)) // the next update or the release corrects a failure
	}
	x.handler.exchanges.Go(func() {
		if outdated {
			update()
		}
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(p.TTL / 3):
				update()
			}
		}
	})
}
