package proxy

import (
	"cmp"
	"context"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
	"github.com/admitd/admit/internal/proxy/targets"
)

// This file tells a route's targets which of them answer, and probes those that may not.

const (
	healthInterval = time.Second
	probeTimeout   = 3 * time.Second
	// A server may be quiet for hangFactor times its first_byte_target, and for shortestPatience, as when it loads a model.
	hangFactor       = 30
	shortestPatience = 30 * time.Second
)

// heard is for the start of a response's content. A server whose engine hangs still rejects bad requests and lists its
// models, so only work counts as an answer.
func (a *attempt) heard() {
	r, worked := a.call.route, !a.body.usage.Failed() && (a.call.api.Kind == provider.Plain || a.call.api.Kind == provider.Counted)
	if a.judged.Store(true); !worked {
		r.targets.Unanswered(a.to.index, a.sentAt, 0)
	} else if r.targets.Heard(a.to.index, a.sentAt) {
		r.log.Info("the target answers again", "target", a.to.index)
	}
}

// showsWork is false of the events before a stream's output, which a hung server sends to each new call.
func (a *attempt) showsWork() bool {
	usage := a.body.usage
	return a.call.api.Generates() && !usage.Failed() && (!usage.Stream() || usage.Begun())
}

// expect tells a target how long the call can keep it quiet. Only first_byte_target says that, and not of a fallback.
func (x *exchange) expect(to *upstream) (end func()) {
	r := x.route
	preferred := func(o *upstream) bool { return o.Priority < to.Priority }
	if r.FirstByteTarget == 0 || len(r.upstreams) == 1 || x.api.Kind == provider.Free || slices.ContainsFunc(r.upstreams, preferred) {
		return func() {}
	}
	return r.targets.Expect(to.index, r.patience(&x.api, x.plan.bill.Most(to.index).AllOutput()))
}

// patience is how long a healthy target can be quiet for a call with at most so many output tokens.
func (r *route) patience(c *provider.Call, output int64) time.Duration {
	first, writing := max(hangFactor*r.FirstByteTarget, shortestPatience), float64(output)*float64(r.TokenTime)
	switch {
	case c.Kind != provider.Counted || c.Background, !c.Streams && writing == 0: // nothing bounds a batch of embeddings
		return targets.Forever
	case c.Streams:
		return first
	default:
		return first + time.Duration(min(writing, float64(r.TargetTimeout)))
	}
}

// giveUp is for an attempt that has ended, or whose caller has left. Any goroutine may call it.
func (a *attempt) giveUp() {
	if r := a.call.route; !a.judged.Swap(true) && r.targets.Unanswered(a.to.index, a.sentAt, time.Since(a.sentAt)) {
		r.warnOfSilence(a.to.index, "calls")
	}
}

// yieldIfLost times an attempt out if its target is lost while other calls wait for what its permit holds.
func (a *attempt) yieldIfLost(running context.Context, h *handler, cancel func(), held *client.Work, policy *pool) {
	r := a.call.route
	eased := func(s shortage) bool { return s.easedBy(held, policy.buckets) }
	every(running, healthInterval, func() {
		current := h.routing.Load().replacedBy(&r.Route)
		if current != r { // after a reload, only its calls watch it
			h.checkTargets(r, &h.exchanges)
		}
		stored := a.call.api.Background && a.responded.Load() // see backgroundPatience
		if !stored && r.targets.Lost(a.to.index, cmp.Or(current, r).targets) && slices.ContainsFunc(r.pool.waiters.survey(running, r.pool.client), eased) {
			a.stalled.Store(true)
			cancel()
		}
	})
}

func (r *route) warnOfSilence(target int, unanswered string) {
	r.log.Warn("the target does not answer, so calls go to the others", "target", target, "unanswered", unanswered)
}

// watchConnection ends a target's time as down as soon as a call has a connection, since its response can take minutes.
func (r *route) watchConnection(ctx context.Context, target int) context.Context {
	if !r.targets.Status(target).Down {
		return ctx
	}
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) {
		if r.targets.SetDown(target, false) {
			r.log.Info("the target is reachable again", "target", target)
		}
	}})
}

// watchTargets checks the routes in service, until the proxy stops.
func (p *Proxy) watchTargets() {
	h := p.handler
	every(h.draining, healthInterval, func() {
		for _, r := range h.routing.Load().routes {
			h.checkTargets(r, &p.background)
		}
	})
}

// checkTargets starts the probes that are due, and looks for hung targets.
func (h *handler) checkTargets(r *route, probes *sync.WaitGroup) {
	for _, target := range r.targets.Tick() {
		probes.Go(func() {
			sentAt := time.Now()
			answered := r.generic() || r.upstreams[target].probe(h.draining, r.provider, h.credentials.Load()) // no other request is known to be harmless
			if h.draining.Err() == nil && r.targets.Probed(target, sentAt, answered) {
				r.warnOfSilence(target, "probe")
			}
		})
	}
	for _, target := range r.targets.FindHung() {
		r.warnOfSilence(target, "calls")
	}
}

var versioned = regexp.MustCompile(`/v\d\w*(/|$)`)

// probe asks for the list of models, and reports whether there was any response.
func (u *upstream) probe(ctx context.Context, p provider.Provider, secrets *credentials) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	list := &url.URL{Path: "/v1/models"}
	if versioned.MatchString(u.url.Path) {
		list.Path = "/models"
	}
	req := &http.Request{Method: http.MethodGet, URL: u.resolve(list, list), Header: http.Header{}, Close: u.url.Scheme == "http"}
	u.authorize(req, p, secrets)
	resp, err := new(delivery).send(ctx, u.transport, req, nil)
	if err != nil {
		return false
	}
	_ = resp.Body.Close() // its content does not matter
	return resp.StatusCode != http.StatusGatewayTimeout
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
