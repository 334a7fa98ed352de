package proxy_test

import (
	"context"
	"encoding/hex"
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracev1 "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/grpc"
)

type spanSink struct {
	collector.UnimplementedTraceServiceServer
	spans chan *tracev1.Span
}

func (s *spanSink) Export(_ context.Context, in *collector.ExportTraceServiceRequest) (*collector.ExportTraceServiceResponse, error) {
	for _, span := range in.GetResourceSpans()[0].GetScopeSpans()[0].GetSpans() {
		s.spans <- span
	}
	return &collector.ExportTraceServiceResponse{}, nil
}

func collectSpans(t *testing.T) (url string, spans chan *tracev1.Span) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server, sink := grpc.NewServer(), &spanSink{spans: make(chan *tracev1.Span, 10)}
	collector.RegisterTraceServiceServer(server, sink)
	go server.Serve(l)
	t.Cleanup(server.Stop)
	return "http://" + l.Addr().String(), sink.spans
}

func TestACallLeavesARecord(t *testing.T) {
	t.Parallel()
	const traceID = "0af7651916cd43dd8448eb211c80319c"
	url, spans := collectSpans(t)
	r := newRig(t, oneDollar, reply(200, "application/json",
		`{"usage": {"prompt_tokens": 100, "completion_tokens": 60000, "prompt_tokens_details": {"cached_tokens": 40}}}`, "Request-Id: req_7"))
	r.start("provider: openai\ntraces_endpoint: " + url + "\nprovider_key_file: " + r.file("key", "secret-key") + prices)
	var got []response
	for range 3 {
		got = append(got, r.post("a", "/secret-path"+completions+"?secret-query", strings.Replace(chat, "Hi", "secret prompt", 1),
			"Traceparent: 00-"+traceID+"-b7ad6b7169203331-01"))
		r.callLines(len(got))
	}
	for i, left := range []string{"1", "0.39984", "0"} {
		h := got[i].header
		if h.Get("Admit-Budget") != "dollars" || h.Get("Admit-Budget-Remaining") != left || h.Get("Admit-Wait-Ms") == "" ||
			!strings.Contains(r.callLines(3)[i], "request_id="+h.Get("Admit-Request-Id")+" ") {
			t.Errorf("response %d has %v, and its line is %s", i, h, r.callLines(3)[i])
		}
	}
	for i, parts := range map[int][]string{
		0: {"provider_request_id=req_7 route=/ tenant=a endpoint=completions model=big-2030-01-01 status=200 attempts=1 targets=0:served:200 ",
			" input_tokens=100 cache_read_tokens=40 output_tokens=60000 cost=0.60016 estimated=false trace_id=" + traceID},
		2: {"status=429 reason=TENANT_RATE wait_ms="},
	} {
		for _, part := range parts {
			if line := r.callLines(3)[i]; !strings.Contains(line, part) {
				t.Errorf("%s\nlacks %s", line, part)
			}
		}
	}
	r.stop()
	span := <-spans
	attributes := map[string]string{}
	for _, a := range span.GetAttributes() {
		attributes[a.GetKey()] = a.GetValue().GetStringValue()
	}
	if _, has := attributes["gen_ai.usage.output_tokens"]; !has || attributes["admit.provider_request_id"] != "req_7" || hex.EncodeToString(span.GetTraceId()) != traceID {
		t.Errorf("the span is %v", span)
	}
	if all := fmt.Sprint(&r.log, span, <-spans, <-spans); strings.Contains(all, "secret") {
		t.Errorf("a secret is in %s", all)
	}
}

func TestACallWithoutARouteLeavesARecord(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", ok).start("path: /api\nlog_calls: false")
	got := r.do(http.MethodGet, "/other", "")
	if r.callLines(1); !strings.Contains(r.log.String(), "DEBUG msg=call request_id="+got.header.Get("Admit-Request-Id")+" status=404 reason=NO_ROUTE") {
		t.Errorf("got %v, and the log:\n%s", got, &r.log)
	}
}

func TestACallThatIsRefusedForItsPathIsLoggedWithIt(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", ok).start("path: /api\nallow_paths: [/v1/models]")
	r.post("a", "/api/v1/files?secret", "")
	r.post("a", "/other?secret", "")
	for _, want := range []string{"status=403 reason=PERMISSION_DENIED path=/v1/files ", "status=404 reason=NO_ROUTE path=/other "} {
		if lines := strings.Join(r.callLines(2), "\n"); !strings.Contains(lines, want) || strings.Contains(lines, "secret") {
			t.Errorf("%s\nlacks %s, or has the query", lines, want)
		}
	}
}
