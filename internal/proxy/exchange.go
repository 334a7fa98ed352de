package proxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/proxy/provider"
)

const (
	// A sliding bucket counts a call at its grant, and the provider when it arrives. So a grant that
	// is older than maxGrantAge, as after a failover, is given back, at most maxLateGrants times.
	// A pacer absorbs longer delays, without the cost of queueing again.
	maxGrantAge      = 50 * time.Millisecond
	maxPacedGrantAge = 250 * time.Millisecond
	maxLateGrants    = 3
	// The wait after a 429 that names none starts at firstBackoff, and doubles for each further one.
	firstBackoff = time.Second
	// maxErrorBytes is how much of a 429's body is examined.
	maxErrorBytes = 64 << 10
)

// exchange is one request on its way through the proxy. It is the transport of its own
// httputil.ReverseProxy, which takes care of HTTP.
type exchange struct {
	handler *handler
	route   *route
	writer  http.ResponseWriter
	in      *http.Request
	// url is the request's, without the route's path.
	url     *url.URL
	arrived time.Time

	caller            caller
	policy            *pool
	work              client.Work
	bill              *bill
	waiting, buffered claim

	// These belong to the goroutine that holds the permit. It sends one result.
	out        *http.Request
	result     chan result
	answered   bool
	notBefore  time.Time
	backoff    time.Duration
	lateGrants int
}

type result struct {
	resp *http.Response
	err  error
}

func (x *exchange) forward() {
	reverse := httputil.ReverseProxy{
		Rewrite: x.rewrite, Transport: x, BufferPool: copyBuffers, ErrorLog: discardLog,
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) { x.refuse(x.refusalOf(err)) },
	}
	reverse.ServeHTTP(x.writer, x.in)
}

func (x *exchange) rewrite(pr *httputil.ProxyRequest) {
	r, h := x.route, pr.Out.Header
	pr.Out.URL.Path, pr.Out.URL.RawPath = x.url.Path, x.url.RawPath
	pr.SetURL(r.target)
	if x.url.Path == "" || x.in.URL.Path == "/" { // the target may be one endpoint
		pr.Out.URL.Path, pr.Out.URL.RawPath = r.target.Path, r.target.RawPath
	}
	for _, name := range []string{x.handler.cfg.TenantHeader, r.CategoryHeader, "Expect", "Upgrade", "Connection"} {
		h.Del(name)
	}
	if !r.PassCredentials {
		for _, name := range append([]string{"Cookie", r.ProviderKeyHeader}, keyHeaders...) {
			h.Del(name)
		}
	}
	switch key := x.handler.credentials.Load().providerKeys[r.ProviderKeyFile]; {
	case key == "":
	case r.ProviderKeyHeader != "":
		h.Set(r.ProviderKeyHeader, key)
	default:
		r.provider.Authorize(h, key)
	}
	if x.bill.call.Metered { // the usage is read from the response
		h.Set("Accept-Encoding", "identity")
	}
}

// RoundTrip returns the target's response, under a permit that lasts until the body is closed.
// Another goroutine holds the permit, so that the caller does not wait for its release.
func (x *exchange) RoundTrip(out *http.Request) (*http.Response, error) {
	x.out, x.result = out, make(chan result, 1)
	x.handler.exchanges.Go(x.run)
	r := <-x.result
	x.stopWaiting()
	return r.resp, r.err
}

func (x *exchange) stopWaiting() {
	x.waiting.release()
	x.buffered.release()
}

func (x *exchange) answer(resp *http.Response, err error) {
	x.answered, x.bill.call.Body = true, nil
	x.result <- result{resp, err}
}

// run asks for permits until an attempt has answered.
func (x *exchange) run() {
	for !x.answered {
		x.work.MaxWait, x.work.RateOnly = max(x.waitLeft(), 0), x.route.usesShares(x.bill)
		ctx, cancel := context.WithCancel(x.out.Context())
		granted := context.AfterFunc(x.handler.draining, cancel)
		x.route.metrics.waiting.Inc()
		err := x.route.limiter.Do(ctx, x.work, func(ctx context.Context, p *client.Permit) error {
			x.route.metrics.waiting.Dec()
			if !granted() {
				x.answer(nil, shuttingDown())
				return client.NotStarted{}
			}
			return x.attempt(ctx, p)
		})
		cancel()
		if err == nil {
			continue
		}
		x.route.metrics.waiting.Dec()
		if !granted() {
			x.answer(nil, shuttingDown())
		} else if refused := x.replan(err); refused != nil {
			x.answer(nil, refused)
		}
	}
}

// replan returns the refusal for an error, or nil if it came from a policy that has just changed.
func (x *exchange) replan(err error) *refusal {
	if v := violation(err); v.GetField() == "category" || v.GetField() == "costs" {
		if x.route.pool.last.Load() == x.policy {
			x.route.pool.refresh(x.out.Context())
		}
		if p := x.route.pool.last.Load(); p != nil && p != x.policy {
			return x.plan(x.bill.call, p)
		}
	}
	return refusalFor(err)
}

func (x *exchange) waitLeft() time.Duration { return x.route.MaxWait - time.Since(x.arrived) }

// attempt sends the request once, and returns the permit's outcome. p is nil if the route has failed open.
func (x *exchange) attempt(ctx context.Context, p *client.Permit) error {
	if p == nil {
		p = new(client.Permit) // takes the settlement, for nobody
	} else if x.late(p) {
		x.lateGrants++
		return client.NotStarted{}
	}
	if err := sleepUntil(ctx, x.notBefore); err != nil { // a pool without POOL buckets does not pause
		x.answer(nil, err)
		return client.NotStarted{}
	}
	ctx, sent, err := x.route.pool.pace(ctx, x.work.Category)
	if err != nil {
		x.answer(nil, err)
		return client.NotStarted{}
	}
	x.route.metrics.running.Inc()
	defer x.route.metrics.running.Dec()
	waited := time.Since(x.arrived)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	resp, written, err := sendOnce(ctx, x.route.transport, x.out, x.bill.call.Body)
	sent()
	if err != nil {
		return x.failed(p, written, err)
	}
	x.bill.observe(p, resp.Header)
	var throttled error
	if resp.StatusCode == http.StatusTooManyRequests {
		var again bool
		if throttled, again = x.throttled(resp); again {
			return throttled
		}
	}
	x.route.metrics.forwarded(resp.StatusCode, waited)
	x.route.log.Debug("forwarded a request", "tenant", x.work.Tenant, "category", x.work.Category, "status", resp.StatusCode, "waited", waited)
	body := newResponseBody(resp, &x.bill.call, x.writer, x.route.TargetTimeout, cancel)
	resp.Body = body
	x.answer(resp, nil)
	<-body.closed

	switch {
	case throttled != nil:
		return throttled
	case resp.StatusCode >= http.StatusBadRequest || body.failed():
		p.SetUnbilled()
		return errors.New("the provider failed")
	case body.usage != nil: // also if the caller left: it pays for what was generated
		usage := body.usage.Usage()
		x.bill.settle(p, usage)
		x.route.metrics.used(usage)
	}
	return nil
}

func (x *exchange) late(p *client.Permit) bool {
	maxAge := maxGrantAge
	if len(x.bill.limits.pacers) > 0 {
		maxAge = maxPacedGrantAge
	}
	return x.bill.limits.sliding && x.lateGrants < maxLateGrants && x.waitLeft() > 0 && (p.Replayed || time.Since(p.Asked) > maxAge)
}

// failed handles a call without a response.
func (x *exchange) failed(p *client.Permit, written bool, err error) error {
	abandoned := x.out.Context().Err() != nil // read first: the answer ends the request
	if !abandoned {
		x.route.metrics.targetErrors.Inc()
		x.route.log.Warn("the call to the target failed", "tenant", x.work.Tenant, "sent", written, "error", err)
	}
	x.answer(nil, err)
	if !written {
		return client.NotStarted{Err: err}
	}
	if !abandoned { // else the provider may go on, so the estimate stands
		p.SetUnbilled()
	}
	return err
}

// throttled examines a 429. It returns the outcome, or nil if waiting does not help, and whether to send the request again.
func (x *exchange) throttled(resp *http.Response) (outcome error, again bool) {
	x.route.metrics.throttled.Inc()
	start, _ := io.ReadAll(io.LimitReader(resp.Body, maxErrorBytes)) // a read error comes again with the rest
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(start), resp.Body), resp.Body}
	if !x.route.provider.Transient(start) {
		return nil, false
	}
	now := time.Now()
	x.route.throttledAt.Store(&now)
	wait := provider.RetryAfter(resp.Header, now)
	outcome = client.Throttled{RetryAfter: wait, Bucket: x.bill.limits.own}
	if wait == 0 {
		x.backoff = max(2*x.backoff, firstBackoff)
		wait = x.backoff
	}
	if wait >= x.waitLeft() {
		return outcome, false
	}
	_ = resp.Body.Close()
	x.notBefore = time.Now().Add(wait)
	return outcome, true
}

// refusalOf explains an error of RoundTrip, without the target's address.
func (x *exchange) refusalOf(err error) *refusal {
	if refused, ok := errors.AsType[*refusal](err); ok {
		return refused
	}
	if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		return refuse(http.StatusGatewayTimeout, "TARGET_TIMEOUT", "the target did not respond in time")
	}
	return refuse(http.StatusBadGateway, "TARGET_FAILED", "the call to the target failed, and was not repeated")
}

func sleepUntil(ctx context.Context, t time.Time) error {
	if wait := time.Until(t); wait > 0 {
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		}
	}
	return ctx.Err()
}
