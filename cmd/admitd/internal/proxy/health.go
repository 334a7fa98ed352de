package proxy

import (
	"cmp"
	"context"
	"net/http/httptrace"
	"slices"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/targets"
)

// This file reports what attempts and probes observe to a route's targets, and acts on their health.

const (
	healthInterval = time.Second
	// A caller that disconnects within shortestTimeout is assumed to have cancelled its call, not to have timed
	// out.
	shortestTimeout = time.Second
)

// received is called for each piece of a response, and reports it to the target's health tracking. Errors, model lists
// and a stream's first events do not count as output, because a server whose engine hangs still sends those.
func (a *attempt) received() {
	usage := a.body.usage
	begun := !usage.Stream() || usage.Begun()
	if begun || usage.Failed() {
		a.answered.Store(true)
	}
	a.call.route.targets.Received(a.to.index, begun && !usage.Failed() && a.call.api.Kind == provider.Counted)
}

// steerAfterTimeout sends a tenant's next calls elsewhere if its caller has timed out. This cannot wait for the
// outcome, because the attempt may outlive the caller's retry.
func (a *attempt) steerAfterTimeout(scope targets.Scope) {
	if c := a.call; c.callerLeft() && !a.answered.Load() && time.Since(a.sentAt) >= shortestTimeout {
		c.route.targets.Steer(a.to.index, c.caller.tenant, scope)
	}
}

// yieldIfLost runs until the attempt ends. It cancels the attempt as stalled if its target is targets.Lost,
// another target is healthy, and other calls are waiting for the slot or tokens that its permit holds. It spares a
// background call that the target has accepted.
func (a *attempt) yieldIfLost(running context.Context, h *handler, cancel func(), held *client.Work, policy *pool) {
	r := a.call.route
	eased := func(s shortage) bool { return s.easedBy(held, policy.buckets) }
	every(running, healthInterval, func() {
		current := h.routing.Load().replacedBy(&r.Route)
		if current != r { // watchTargets skips a route that a reload has replaced
			h.checkTargets(r, &h.exchanges)
		}
		stored := a.call.api.Background && a.responded.Load() // see backgroundPatience
		lost := r.targets.Status(a.to.index).Health == targets.Lost
		if lost && !stored && cmp.Or(current, r).targets.HasHealthy() && slices.ContainsFunc(r.pool.waiters.survey(running, r.pool.client), eased) {
			a.stalled.Store(true)
			cancel()
		}
	})
}

// logHealth logs a change in a target's health. It skips Down, which the failed call has already logged.
func (r *route) logHealth(target int, from, to targets.Health) {
	switch {
	case to.FailsProbes():
		r.log.Warn("the target does not answer, so calls go to the others", "target", target, "unanswered", "probe", "health", to.String())
	case from == targets.Down:
		r.log.Info("the target is reachable again", "target", target)
	case to == targets.Healthy:
		r.log.Info("the target answers again", "target", target)
	}
}

// watchConnection returns a context that marks a Down target as healthy as soon as the call connects, since the
// response can take minutes.
func (r *route) watchConnection(ctx context.Context, target int) context.Context {
	if r.targets.Status(target).Health == targets.Healthy {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { r.targets.Connected(target) }})
}

// watchTargets checks the routes in service, until the proxy stops admitting calls.
func (p *Proxy) watchTargets() {
	h := p.handler
	every(h.draining, healthInterval, func() {
		for _, r := range h.routing.Load().routes {
			h.checkTargets(r, &p.background)
		}
	})
}

// checkTargets starts the probes that are due.
func (h *handler) checkTargets(r *route, probes *sync.WaitGroup) {
	for _, target := range r.targets.Tick() {
		probes.Go(func() {
			result := r.probe(h.draining, r.upstreams[target], h.credentials.Load())
			if h.draining.Err() == nil {
				r.targets.Probed(target, result)
			}
		})
	}
}

// every calls f at an interval until ctx ends.
func every(ctx context.Context, interval time.Duration, f func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			f()
		}
	}
}
