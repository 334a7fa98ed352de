package proxy_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// callLines waits for so many calls to be logged, and returns their lines.
func (r *rig) callLines(n int) (lines []string) {
	r.t.Helper()
	r.eventually(fmt.Sprint(n, " calls are logged"), func() bool {
		lines = regexp.MustCompile(`msg=call .*`).FindAllString(r.log.String(), -1)
		return len(lines) >= n
	})
	return lines
}

// ledger returns the total of the pool's usage.
func (r *rig) ledger() *admitv1.UsageRow {
	r.t.Helper()
	r.await(0, 0)
	resp, err := r.admit.Usage().GetUsage(r.t.Context(), &admitv1.GetUsageRequest{Pool: "p", FromDate: "2020-01"})
	if err != nil {
		r.t.Fatal(err)
	}
	return append(resp.GetRows(), nil)[0]
}

func hangs(_ http.ResponseWriter, req *http.Request) {
	io.Copy(io.Discard, req.Body)
	<-req.Context().Done()
}

func breaks(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// streams begins a stream that has reported 1,310 in money, and goes on with another handler.
func streams(then http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("Content-Type", events)
		send(w, started)
		then(w, req)
	}
}

// A route's first target misbehaves once, and its fallback serves every call for 100.
func TestEveryOutcome(t *testing.T) {
	t.Parallel()
	const (
		priced   = `{"usage": {"completion_tokens": 10}}`
		overload = `data: {"type":"error","error":{"type":"overloaded_error"}}` + "\n\n"
		// guess is the estimate of the chat's prompt, and 1,024 tokens of output.
		guess = 23 + 10240
	)
	status := func(code int) http.HandlerFunc { return reply(code, "application/json", `{"error": {}}`) }
	cases := []struct {
		request string
		first   http.HandlerFunc
		leaves  bool

		// attempts has the outcome and the next step. blamed means that the tenant's next call goes to the fallback.
		attempts         string
		status           int
		blamed           bool
		money, estimated int64
	}{
		{chat, reply(200, "application/json", priced), false, "0:served:200", 200, false, 100, 0},
		{chat, status(400), false, "0:served:400", 400, false, 0, 0},
		{chat, status(500), false, "0:failed:500", 500, true, 0, 0},
		{chat, status(504), false, "0:gateway_timeout:504", 504, true, 0, 0},
		{stream, streams(func(w http.ResponseWriter, _ *http.Request) {
			send(w, `data: {"content_block":{"type":"text"}}`+"\n\n"+overload)
		}), false, "0:busy:200", 200, true, 1310, 1310},
		{stream, streams(breaks), false, "0:interrupted:200", 200, true, 1310, 1310},
		{stream, streams(hangs), false, "0:stalled:200", 200, true, 1310, 1310},

		{chat, status(429), false, "0:limited:429 1:served:200", 200, true, 100, 0},
		{stream, streams(func(w http.ResponseWriter, _ *http.Request) { send(w, overload) }), false, "0:limited:200 1:served:200", 200, true, 100, 0},
		{chat, reply(400, "application/json", `{"error": {"code": "previous_response_not_found"}}`), false, "0:missing:400 1:served:200", 200, false, 100, 0},
		{chat, status(401), false, "0:rejected:401 1:served:200", 200, true, 100, 0},
		{stream, status(400), false, "0:edit_rejected:400 0:served:200", 200, false, 100, 0},
		{chat, nil, false, "0:unreachable 1:served:200", 200, true, 100, 0},

		{chat, breaks, false, "0:disconnected", 502, true, 0, 0},
		{chat, hangs, false, "0:timed_out", 504, true, guess, guess},
		{chat, hangs, true, "0:cancelled", 499, false, guess, guess},
	}
	// No target can bring about these two. TestOutcomesOfErrors has them.
	tested := "unsendable withdrawn"
	for _, c := range cases {
		tested += " " + c.attempts
		t.Run(c.attempts, func(t *testing.T) {
			t.Parallel()
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			var again atomic.Bool
			serves := reply(200, "application/json", priced)
			r := newRig(t, "usage: {}, "+oneDollar, func(w http.ResponseWriter, req *http.Request) {
				if again.Swap(true) {
					serves(w, req)
					return
				}
				if c.leaves {
					leave()
				}
				c.first(w, req)
			})
			r.startTargets("provider: openai\non_disconnect: cancel\ntoken_time: 0s\ntarget_timeout: 3s"+prices, "[{url: %s}, {url: %s, priority: 1}]", r.target.URL, r.serve(serves).URL)
			if c.first == nil {
				r.target.Close()
			}
			if resp, err := r.open(ctx, http.MethodPost, completions, c.request, "X-Tenant: a"); err == nil {
				io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
			}
			line := strings.ReplaceAll(r.callLines(1)[0], `"`, "")
			r.post("a", completions+"?next", c.request) // at once, since the blame lasts a second
			if !strings.Contains(line, fmt.Sprintf("status=%d ", c.status)) || !strings.Contains(line, "targets="+c.attempts+" wait_ms") {
				t.Errorf("got %s", line)
			}
			if next := r.callLines(2)[1]; strings.Contains(next, "targets=1:") != c.blamed {
				t.Errorf("the next call was %s", next)
			}
			if row := r.ledger(); row.GetMeters()["money"]-100 != c.money || row.GetEstimatedMeters()["money"] != c.estimated {
				t.Errorf("with the next call's 100, the ledger has %v", row)
			}
		})
	}
	for _, name := range proxy.OutcomeNames() {
		if !regexp.MustCompile(`\b` + name + `\b`).MatchString(tested) {
			t.Errorf("no case has the outcome %s", name)
		}
	}
}

func TestAnErrorsBodyDecidesItsOutcome(t *testing.T) {
	t.Parallel()
	event := func(data string) http.HandlerFunc { return reply(200, events, "data: "+data+"\n\n") }
	for _, c := range []struct {
		respond http.HandlerFunc
		want    string
	}{
		{event(`{"response": {"error": {"code": "server_error"}}}`), "failed:200"},
		{event(`{"delta": "` + strings.Repeat("word", 100_000) + `"}` + "\n\n" + `data: {"error": {"code": 500}}`), "failed:200"},
		{event(`{"response": {"error": {"code": "context_length_exceeded"}}}`), "served:200"},
		{reply(400, "application/json", `{"error": {"code": "model_not_found"}}`), "rejected:400"},
	} {
		r := newRig(t, "", c.respond).start("provider: openai")
		if r.post("a", "/v1/responses", stream); !strings.Contains(r.callLines(1)[0], c.want) {
			t.Errorf("got %s, want %s", r.callLines(1), c.want)
		}
	}
}
