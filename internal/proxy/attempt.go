package proxy

import (
	"context"
	"errors"
	"net/http"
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
	// usageGrace is how long a call outlives its caller. Many leave between the last text and the usage.
	usageGrace = time.Second
)

var errTargetFailed = errors.New("the provider failed")

// attempt sends the request at most once to each target, and returns the permit's outcome. p is nil for a call without one.
func (x *exchange) attempt(ctx context.Context, p *client.Permit) error {
	if p == nil {
		p = new(client.Permit) // takes the settlement, for nobody
	} else if x.late(p) {
		x.lateGrants++
		return client.NotStarted{}
	}
	if time.Now().Before(x.heldUntil()) { // by a refusal while it was queued
		return client.NotStarted{}
	}
	paced, sent, err := x.pace(ctx)
	if err != nil {
		x.answer(nil, err)
		return client.NotStarted{}
	}
	defer sent()
	x.route.metrics.running.Inc()
	defer x.route.metrics.running.Dec()
	for i := range x.visits {
		x.visits[i].tried = false
	}
	if !x.chooseNext() {
		return client.NotStarted{}
	}
	for {
		if outcome := x.send(paced, p, sent); x.next == nil {
			return outcome
		}
		x.route.metrics.moved.Inc()
	}
}

// send calls the next target. Its result is the permit's outcome, unless it has chosen another.
func (x *exchange) send(ctx context.Context, p *client.Permit, sent func()) error {
	x.target, x.next = x.next, nil
	defer x.route.targets.done(x.target)
	call, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(x.grace(), cancel) })()

	req, body := x.request()
	x.visit().tried, x.sentAt, x.waited = true, time.Now(), time.Since(x.arrived)
	resp, written, err := sendOnce(x.watchConnection(call), x.target.transport, req, body)
	if written {
		sent()
	}
	if err != nil {
		return x.failed(p, written, err)
	}
	defer resp.Body.Close()
	x.ownsBucket = x.noteScope()
	if len(x.visits) == 1 { // otherwise the headers describe a part of the pool's limit
		x.observe(p, resp.Header)
	}
	return x.relay(p, resp, x.open(resp, cancel))
}

func (x *exchange) pace(ctx context.Context) (_ context.Context, sent func(), err error) {
	if x.call.Kind == provider.Free {
		return ctx, func() {}, ctx.Err()
	}
	return x.route.pool.pace(ctx, x.work.Category)
}

// grace is 0 for a lost permit.
func (x *exchange) grace() time.Duration {
	if x.call.Generates() && x.in.Context().Err() != nil {
		return usageGrace
	}
	return 0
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
		x.route.log.Warn("the call to the target failed", "tenant", x.work.Tenant, "target", x.target.index, "sent", written, "error", err)
	}
	switch {
	case abandoned || errors.Is(err, context.Canceled):
		x.checkFirstByte(p, time.Time{}, x.bill.estimate())
	case !written && errors.Is(err, errNoConnection):
		return x.unreachable(p, err)
	case !written && x.chooseNext():
		return nil
	default:
		if x.avoidTarget(); timedOut(err) {
			p.SetOverloaded()
		}
	}
	switch x.answer(nil, err); {
	case !written:
		return client.NotStarted{Err: err}
	case !abandoned && !(x.call.Generates() && (timedOut(err) || errors.Is(err, context.Canceled))):
		x.bill.waive(p)
	case x.call.Streams: // any other call keeps its reservation, since providers finish it and bill it in full
		x.bill.settle(p, x.bill.estimate())
	}
	return err
}

// open prepares a response for its caller, and reads the start of an error.
func (x *exchange) open(resp *http.Response, cancel func()) *responseBody {
	usage := provider.NewUsageReader(&x.call, resp)
	if usage.HideUsage = x.askedForUsage; x.target.ProviderKeyFile != "" {
		usage.OnError = hideAccount(resp.Header)
	}
	body := newResponseBody(usage, x.writer, x.route.TargetTimeout, cancel)
	body.accepted = func() {
		x.target.refusals.succeeded(x.scope, x.work.Tenant)
		x.target.failures.succeeded(x.scope, x.work.Tenant)
	}
	if resp.StatusCode >= http.StatusBadRequest && x.call.Kind != provider.Plain {
		if body.readStart(); usage.OnError != nil {
			usage.OnError(body.start)
		}
	}
	return body
}

// relay passes a response on, unless the request is to be sent again. It settles the permit and returns its outcome.
func (x *exchange) relay(p *client.Permit, resp *http.Response, body *responseBody) error {
	if resp.StatusCode == http.StatusTooManyRequests {
		x.route.metrics.throttled.Inc()
	}
	outcome, turnedAway := x.checkRefusal(p, body), x.turnedAway(resp.StatusCode)
	if outcome == nil && (turnedAway || resp.StatusCode >= http.StatusInternalServerError) {
		x.avoidTarget()
	}
	awaitsOther := outcome == nil && turnedAway && x.ruleOutTarget()
	if turnedAway && x.out.Context().Err() == nil && x.chooseNext() {
		return nil
	}
	if !awaitsOther && !x.sendsAgain(resp.StatusCode, body, outcome != nil) {
		x.route.metrics.forwarded(resp.StatusCode, x.waited)
		x.route.log.Debug("forwarded a request", "tenant", x.work.Tenant, "category", x.work.Category, "status", resp.StatusCode, "waited", x.waited)
		resp.Body, resp.Header = body, resp.Header.Clone()
		x.answer(resp, nil)
		if <-body.closed; x.call.Generates() {
			body.drain()
		}
	}
	if outcome == nil {
		outcome = x.checkRefusal(p, body)
	}
	if outcome != nil || body.stalled.Load() || resp.StatusCode == http.StatusGatewayTimeout {
		p.SetOverloaded()
	}
	if body.broken() {
		x.avoidTarget()
	}
	if x.settle(p, body); outcome == nil && (body.usage.Failed() || body.broken()) {
		return errTargetFailed
	}
	return outcome
}

// settle reports what a response has cost, and whether it was late.
func (x *exchange) settle(p *client.Permit, body *responseBody) {
	report, billed := body.usage.Report(body.abandoned())
	if !billed || body.broken() && !x.call.Generates() {
		x.bill.waive(p)
		return
	}
	x.checkFirstByte(p, body.acceptedAt, report)
	if body.abandoned() && x.call.Kind == provider.Counted && !x.call.Streams && !report.Reported {
		return // it keeps its reservation, as in failed
	}
	if x.bill.settle(p, report); x.call.Kind == provider.Uncounted && !report.Reported {
		x.route.noteUncounted(x.work.Tenant, x.in.Method, x.url.Path, x.bill.priced)
	}
}

// checkRefusal returns the outcome for a refusal in the response so far, or nil.
func (x *exchange) checkRefusal(p *client.Permit, body *responseBody) error {
	now := time.Now()
	if r, refused := body.usage.Refusal(now); refused {
		return x.backOff(p, r, now)
	}
	return nil
}

// sendsAgain decides whether to repeat a request. After a 503 that is safe only if all it does is generate.
func (x *exchange) sendsAgain(status int, body *responseBody, refused bool) bool {
	switch {
	case refused:
		return (status == http.StatusTooManyRequests || x.call.Kind == provider.Counted) && time.Until(x.heldUntil()) < x.waitLeft()
	case x.askedForUsage:
		x.visit().unedited = x.target.streamOptions.mayExplain(status, body.start)
		return x.visit().unedited
	case x.visit().unedited && status == http.StatusOK:
		x.target.streamOptions.reject(x.scope.model)
	}
	return false
}
