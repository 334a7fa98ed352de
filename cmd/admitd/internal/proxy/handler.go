package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httputil"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/oidc"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/fairlimit"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/saturation"
)

// callerTimeout is how long a caller may take to send its body, or to accept a piece of the response.
const callerTimeout = time.Minute

// handler is the callers' side of the proxy: it reads requests and writes responses.
type handler struct {
	cfg         *Config
	routing     atomic.Pointer[routing]
	credentials atomic.Pointer[credentials]
	// issuers is empty without OIDC.
	issuers oidc.Issuers
	// unrouted counts the requests that have no route.
	unrouted routeMetrics
	recorder recorder
	followed followed
	limits   *saturation.Monitor

	requests, waiting, buffered, budgetReads *fairlimit.Limit
	// draining ends when the proxy stops admitting calls, and cutOff when shutdown_timeout has passed.
	draining, cutOff context.Context
	// exchanges tracks the goroutines that serve calls (see exchange). They outlive their requests until the
	// permit is released.
	exchanges sync.WaitGroup
}

func (h *handler) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	c := &call{id: newRequestID(), in: req, arrived: time.Now()}
	if refused := h.serve(w, c); refused != nil {
		var r record
		r.refused(c, refused)
		h.refuse(w, c, refused)
		h.recorder.write(c, &r)
	}
}

func (h *handler) findRoute(c *call) *refusal {
	for _, g := range h.routing.Load().groups {
		c.url = g[0].strip(c.in.URL)
		if c.url != nil {
			c.group, c.route = g, g[0]
			c.personal = slices.ContainsFunc(g, (*route).tellsCallersApart)
			return nil
		}
	}
	return refuse(http.StatusNotFound, "NO_ROUTE", "no route has the path %.200q", c.in.URL.Path).forPath(c.in.URL.Path)
}

func (h *handler) refuse(w http.ResponseWriter, c *call, refused *refusal) {
	metrics, format := &h.unrouted, provider.Named("")
	if c.route != nil {
		metrics, format = &c.route.metrics, c.route.provider
	}
	if c.abandonedBefore(refused) {
		metrics.abandoned.Inc()
		return
	}
	metrics.refused(refused)
	c.describe(w.Header(), time.Since(c.arrived))
	refused.write(w, format, c.in.URL.Path)
}

// serve checks a request and forwards it, or returns a refusal.
func (h *handler) serve(w http.ResponseWriter, c *call) (refused *refusal) {
	if asksForBudget(c.in) {
		return h.serveBudget(w, c)
	}
	if refused := h.findRoute(c); refused != nil {
		return refused
	}
	c.caller, refused = h.identify(c.in, c.route)
	if refused != nil {
		return refused
	}
	if refused := c.check(); refused != nil {
		return refused
	}
	running, waiting, buffered := c.claim(h.requests), c.claim(h.waiting), c.claim(h.buffered)
	stopWaiting := func() {
		waiting.Release()
		buffered.Release()
	}
	var x *exchange
	defer func() { releaseAfter(x, &running) }()
	defer stopWaiting()
	if !h.grow(&running, 1, saturation.Requests) || !h.grow(&waiting, 1, saturation.Waiting) {
		return tooManyRequests()
	}
	body, refused := h.readBody(c.in, &buffered)
	if refused != nil {
		return refused
	}
	req := c.providerRequest(body)
	refused = h.checkOwner(c, req)
	if refused != nil {
		return refused
	}
	body = req.Body
	if name, lists := req.ListsModels(); lists && c.group.byModel() {
		return h.listModels(w, c, name)
	}
	routes, refused := c.routesFor(req)
	if refused != nil {
		return refused
	}
	h.followed.beforeDelete(c)
	skipped := false
	for i, r := range routes {
		last := i == len(routes)-1
		if !last && r.targets.DownFor() > 0 {
			skipped = true
			continue
		}
		on := c
		c.route, c.routesLeft, c.skippedRoute = r, !last, last && skipped
		if len(routes) > 1 {
			on, req = new(*c), c.providerRequest(body) // copy, since an earlier route's exchange may still use its call
		}
		plan, refused := on.read(req)
		if refused != nil {
			return refused
		}
		x = h.newExchange(w, on, plan, req.Body)
		if last { // do not keep the request body in memory while the response streams
			req, body = nil, nil
		}
		down, passedOn := h.forward(w, on, x, stopWaiting)
		skipped = skipped || down
		if !passedOn {
			break
		}
	}
	return nil
}

// grow adds n to a claim, and reports whether the limit allowed it. It records a failure in the saturation monitor.
func (h *handler) grow(claim *fairlimit.Claim, n int, limit saturation.Limit) bool {
	ok := claim.Grow(n)
	if !ok {
		h.limits.Reached(limit)
	}
	return ok
}

// releaseAfter releases a call's claim on max_requests. If the call continues without its caller, the release waits
// until x is done. x may be nil.
func releaseAfter(x *exchange, running *fairlimit.Claim) {
	if x == nil || !x.started() || (!x.callerLeft() && !x.api.Background) {
		running.Release()
		return
	}
	go func() { // not in handler.exchanges, because shutdown may already be in its Wait
		<-x.done
		running.Release()
	}()
}

type transportFunc func(*http.Request) (*http.Response, error)

func (f transportFunc) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

// forward proxies a call through httputil.ReverseProxy, with the exchange as its transport. If the call is passed
// on to the next route, it writes nothing; down then means that this route failed, as opposed to lacking the
// stored object, such as a file, that the call names.
func (h *handler) forward(w http.ResponseWriter, c *call, x *exchange, answered func()) (down, passedOn bool) {
	reverse := httputil.ReverseProxy{
		Rewrite: func(pr *httputil.ProxyRequest) { h.rewrite(c, pr.Out) }, BufferPool: copyBuffers, ErrorLog: discardLog,
		Transport: transportFunc(func(out *http.Request) (*http.Response, error) {
			resp, err := x.start(out)
			passedOn = x.passedOn
			if !passedOn {
				answered()
			}
			return resp, err
		}),
		ErrorHandler: func(_ http.ResponseWriter, _ *http.Request, err error) {
			down = !errors.Is(err, notOnThisRoute)
			if !passedOn {
				h.refuse(w, c, c.route.refusalOf(err))
			}
		},
	}
	if c.listsModels {
		reverse.ModifyResponse = func(resp *http.Response) error { return h.filterModels(c, resp) }
	} else if c.tagsIDs != nil {
		reverse.ModifyResponse = c.tagResponse
	}
	reverse.ServeHTTP(w, c.in)
	return down, passedOn
}

// rewrite removes the headers that must not reach a target, and asks a model API not to compress its response.
func (h *handler) rewrite(c *call, out *http.Request) {
	r, header := c.route, out.Header
	out.Host = ""
	for _, name := range []string{h.cfg.TenantHeader, r.CategoryHeader, "Expect", "Upgrade", "Connection"} {
		header.Del(name)
	}
	if !r.PassCredentials {
		for _, name := range append([]string{"Cookie", r.ProviderKeyHeader}, keyHeaders...) {
			header.Del(name)
		}
	}
	if c.api.Kind != provider.Plain { // usage and errors are read from the response
		header.Set("Accept-Encoding", "identity")
	}
}

// readBody buffers the whole body, which is needed to estimate the cost and to retry after a 429.
func (h *handler) readBody(in *http.Request, buffered *fairlimit.Claim) ([]byte, *refusal) {
	limit, length := h.cfg.MaxBodyBytes, in.ContentLength
	tooLarge := func() *refusal {
		return refuse(http.StatusRequestEntityTooLarge, "BODY_TOO_LARGE", "the body is larger than max_body_bytes, which is %d", limit)
	}
	if length == 0 {
		return nil, nil
	} else if length > int64(limit) {
		return nil, tooLarge()
	}
	var body []byte
	for size := max(int(length), 4096); len(body) <= limit; size *= 2 {
		size = min(size, limit) + 1
		if length > 0 {
			size = int(length) + 1 // the last byte makes room to see the end
		}
		if !h.grow(buffered, size-cap(body), saturation.BufferBytes) {
			return nil, refuse(http.StatusTooManyRequests, "QUEUE_FULL", "the waiting requests of the tenant or the caller fill its part of max_buffer_bytes").retrySoon()
		}
		body = append(make([]byte, 0, size), body...)
		for len(body) < size {
			n, err := in.Body.Read(body[len(body):size])
			body = body[:len(body)+n]
			switch {
			case err == io.EOF && len(body) <= limit:
				return body, nil
			case errors.Is(err, os.ErrDeadlineExceeded):
				return nil, refuse(http.StatusRequestTimeout, "BODY_TIMEOUT", "the body did not arrive within %s", callerTimeout)
			case err != nil && err != io.EOF:
				return nil, refuse(http.StatusBadRequest, "INVALID_BODY", "the body is incomplete")
			}
		}
	}
	return nil, tooLarge()
}
