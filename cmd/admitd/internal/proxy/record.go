package proxy

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
)

const (
	// statusCallerLeft is nginx's status for a call whose caller left before the response.
	statusCallerLeft = 499
	// maxListedAttempts limits the attempts that a record lists. It keeps the earliest ones and the last.
	maxListedAttempts = 8
)

// record is the log record of one call. It omits prompts, queries and secrets. It names the caller, the endpoint
// and the model, and has the path only if that was refused. For the request's keys, see listKeys.
type record struct {
	status int
	// reason is set if the proxy itself produced the error.
	reason, refusedPath string
	waited              time.Duration

	attempts   int
	listed     []attempted
	providerID string
	// targetModel is the model configured for the last target tried, if any.
	targetModel string

	usage     provider.Usage
	money     int64
	estimated bool
	// settled means that some attempt was charged its usage.
	settled bool
	// permit is zero if the call never asked for one.
	permit permitRecord
}

type attempted struct {
	target, status int
	outcome        outcome
}

func (r *record) refused(c *call, refused *refusal) {
	r.refusedPath = refused.path
	r.status, r.reason, r.waited = refused.status, refused.reason, time.Since(c.arrived)
	if c.abandonedBefore(refused) {
		r.status, r.reason = statusCallerLeft, ""
	}
}

func (r *record) answered(c *call, a *attempt) {
	r.status, r.waited = a.resp.StatusCode, a.sentAt.Sub(c.arrived)
	if c.callerLeft() {
		r.status = statusCallerLeft
	}
}

func (r *record) attempted(a *attempt) {
	last := attempted{target: a.to.index, outcome: a.outcome}
	r.providerID = ""
	if a.resp != nil {
		last.status, r.providerID = a.resp.StatusCode, a.body.usage.RequestID()
		if a.body.abandoned() {
			last.outcome = cancelled
		}
	} else if rules[a.outcome].charge != notStarted {
		r.waited = a.sentAt.Sub(a.call.arrived)
	}
	r.attempts, r.listed, r.targetModel = r.attempts+1, append(r.listed[:min(len(r.listed), maxListedAttempts-1)], last), a.to.Model
}

func (r *record) charged(report provider.Report, money int64) {
	for unit, n := range report.Total() {
		r.usage[unit] += n
	}
	r.money, r.estimated, r.settled = r.money+money, r.estimated || report.Estimated, true
}

// targets lists the attempts as in "0:limited:429 1:served:200".
func (r *record) targets() string {
	var b strings.Builder
	for _, a := range r.listed {
		b.WriteString(" " + strconv.Itoa(a.target) + ":" + a.outcome.String())
		if a.status != 0 {
			b.WriteString(":" + strconv.Itoa(a.status))
		}
	}
	return strings.TrimSpace(b.String())
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

// attrs returns the record as log attributes, omitting empty ones.
func (r *record) attrs(c *call) []slog.Attr {
	all := make([]slog.Attr, 0, 28)
	text := func(a slog.Attr) {
		if a.Value.String() != "" {
			all = append(all, a)
		}
	}
	text(slog.String("request_id", c.id))
	text(slog.String("provider_request_id", keyValue(r.providerID)))
	if c.route != nil {
		text(slog.String("route", c.route.name))
	}
	text(slog.String("tenant", c.caller.tenant))
	text(slog.String("key_name", c.caller.keyName))
	text(slog.String("user", keyValue(c.caller.user)))
	text(slog.String("issuer", c.caller.issuer))
	if c.api.Kind == provider.Counted {
		text(slog.String("endpoint", c.api.Endpoint))
	}
	text(slog.String("model", keyValue(c.api.Model())))
	text(slog.String("target_model", r.targetModel))
	all = append(all, slog.Int("status", r.status))
	text(slog.String("reason", r.reason))
	text(slog.String("path", r.refusedPath))
	if r.attempts > 0 {
		all = append(all, slog.Int("attempts", r.attempts), slog.String("targets", r.targets()))
	}
	all = append(all, slog.Float64("wait_ms", millis(r.waited)), slog.Float64("duration_ms", millis(time.Since(c.arrived))))
	if c.route != nil {
		text(slog.String("pool", c.route.Pool))
	}
	if r.permit.work != nil {
		for _, a := range r.permitAttrs(c) {
			text(a)
		}
	}
	if u := &r.usage; c.api.Generates() && r.attempts > 0 {
		all = append(all, slog.Int64("input_tokens", u.AllInput()), slog.Int64("cache_read_tokens", u[provider.CacheRead]),
			slog.Int64("output_tokens", u.AllOutput()), slog.Float64("cost", float64(r.money)/1e6), slog.Bool("estimated", r.estimated))
	}
	return all
}

// recorder writes each call's record as a log line and a span.
type recorder struct {
	log   *slog.Logger
	level slog.Level
	// tracer is nil without a collector.
	tracer trace.Tracer
}

func (w *recorder) write(c *call, r *record) {
	if w.tracer == nil && !w.log.Enabled(context.Background(), w.level) {
		return
	}
	attrs := r.attrs(c)
	if w.tracer != nil {
		attrs = w.trace(c, r, attrs)
	}
	w.log.LogAttrs(context.Background(), w.level, "call", attrs...)
}

// standardNames are OpenTelemetry's names for some attributes. The others begin with "admit.".
var standardNames = map[string]string{
	"status": "http.response.status_code", "model": "gen_ai.request.model",
	"input_tokens": "gen_ai.usage.input_tokens", "output_tokens": "gen_ai.usage.output_tokens",
}

// trace emits the call's span. If it is sampled, trace returns attrs with the trace ID appended.
func (w *recorder) trace(c *call, r *record, attrs []slog.Attr) []slog.Attr {
	parent := propagation.TraceContext{}.Extract(context.Background(), propagation.HeaderCarrier(c.in.Header))
	_, span := w.tracer.Start(parent, "admit.proxy/call", trace.WithSpanKind(trace.SpanKindServer), trace.WithTimestamp(c.arrived))
	defer span.End()
	if !span.IsRecording() {
		return attrs
	}
	for _, a := range attrs {
		span.SetAttributes(spanAttribute(a))
	}
	if r.status >= http.StatusInternalServerError {
		span.SetStatus(codes.Error, r.reason)
	}
	return append(attrs, slog.String("trace_id", span.SpanContext().TraceID().String()))
}

func spanAttribute(a slog.Attr) attribute.KeyValue {
	key := attribute.Key(cmp.Or(standardNames[a.Key], "admit."+a.Key))
	switch a.Value.Kind() {
	case slog.KindInt64:
		return key.Int64(a.Value.Int64())
	case slog.KindFloat64:
		return key.Float64(a.Value.Float64())
	case slog.KindBool:
		return key.Bool(a.Value.Bool())
	}
	return key.String(a.Value.String())
}

// newRequestID returns a random ID, which need not be secret.
func newRequestID() string { return fmt.Sprintf("%016x%08x", rand.Uint64(), rand.Uint32()) }

// describe adds the headers that every response has.
func (c *call) describe(h http.Header, waited time.Duration) {
	h.Set("Admit-Request-Id", c.id)
	h.Set("Admit-Wait-Ms", strconv.FormatInt(waited.Milliseconds(), 10))
}
