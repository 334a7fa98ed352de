package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestABackgroundCallCostsWhatItsResultReports(t *testing.T) {
	t.Parallel()
	const done = `{"id": "r1", "status": "completed", "usage": {"output_tokens": 120000}}`
	for name, c := range map[string]struct {
		request string
		create  http.HandlerFunc
	}{
		"a response":               {"", reply(200, "application/json", `{"id": "r1", "status": "queued", "usage": null}`)},
		"a stream that ends early": {`, "stream": true`, reply(200, events, `data: {"response": {"id": "r1", "status": "in_progress"}}`+"\n\n")},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var polls atomic.Int64
			r := newRig(t, "usage: {}, "+oneDollar, func(w http.ResponseWriter, req *http.Request) {
				switch {
				case req.Method == http.MethodPost:
					c.create(w, req)
				case req.URL.String() != "/v1/responses/r1?api-version=1" || req.Header.Get("Authorization") != "Bearer sk-provider":
					w.WriteHeader(http.StatusNotFound)
				default:
					[]http.HandlerFunc{
						reply(500, "text/plain", ""), reply(200, "application/json", `{"id": "r1", "status": "in_progress"}`), reply(200, "application/json", done),
					}[min(polls.Add(1)-1, 2)](w, req)
				}
			})
			r.start("provider: openai\nprovider_key_file: " + r.file("key", "sk-provider") + prices)
			r.want(r.post("a", "/v1/responses?api-version=1", `{"model": "big", "background": true, "max_output_tokens": 900000`+c.request+`}`), http.StatusOK, "r1")
			r.callLines(1)
			// That has spent the budget, and the tenant still gets what it has paid for.
			r.want(r.do(http.MethodGet, "/v1/responses/"+r.tagged("a", "r1")+"?api-version=1", "", "X-Tenant: a"), http.StatusOK, "completed")
			if row := r.ledger(); row.GetMoney() != "1.20" || row.GetEstimatedCost() != 0 {
				t.Errorf("the ledger has %v", row)
			}
		})
	}
}

func TestABackgroundCallWithoutAResultIsEstimated(t *testing.T) {
	t.Parallel()
	for want, poll := range map[int64]http.HandlerFunc{900000: http.NotFound, 1024: hangs} {
		r := newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
			if req.Method == http.MethodGet {
				poll(w, req)
				return
			}
			io.WriteString(w, `{"id": "r1", "status": "queued"}`)
		}).start("provider: openai\nshutdown_timeout: 1s" + prices)
		r.want(r.post("a", "/v1/responses", `{"model": "big", "background": true, "max_output_tokens": 900000}`), http.StatusOK, "queued")
		r.eventually("it is polled", func() bool { return r.calls.Load() > 1 })
		r.stop()
		if row := r.ledger(); row.GetMeters()["output"] != want || row.GetEstimatedMeters()["output"] != want {
			t.Errorf("the ledger has %v, want %d", row, want)
		}
	}
}

func TestAnEstimateIsCachedAsTheTenantsLastCallsWere(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
		io.Copy(io.Discard, req.Body)
		if req.URL.RawQuery == "" {
			io.WriteString(w, `{"usage": {"prompt_tokens": 1000, "completion_tokens": 1, "prompt_tokens_details": {"cached_tokens": 900}}}`)
			return
		}
		time.Sleep(1100 * time.Millisecond) // it has begun the work
		breaks(w, req)
	}).start("provider: openai" + prices)
	r.post("a", completions, `{"model": "big"}`)
	r.callLines(1)
	long := `{"model": "%s", "max_tokens": 1, "prompt": "` + strings.Repeat("word", 9999) + `"}`
	for i, c := range []struct {
		tenant, model string
		cached        int
	}{{"a", "big", 9000}, {"b", "big", 0}, {"a", "big-2030-01-01", 0}} {
		r.want(r.post(c.tenant, completions+"?break", fmt.Sprintf(long, c.model)), http.StatusBadGateway, "")
		line := r.callLines(i + 2)[i+1]
		if !strings.Contains(line, fmt.Sprintf("input_tokens=10000 cache_read_tokens=%d ", c.cached)) || !strings.Contains(line, "estimated=true") {
			t.Errorf("%v: got %s", c, line)
		}
	}
}

// The caller's name for the model is free, and the fallback's has no price.
func TestAFallbackWithoutAPriceIsChargedAsTheModelThatItServed(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}, "+oneDollar, reply(200, "application/json", `{"model": "paid-2030-01-01", "usage": {"completion_tokens": 60000}}`))
	r.startTargets("provider: openai\nmax_wait: 0s\nprices: {chat: {input: 0, output: 0}, paid: {input: 0, output: 10}}",
		"[{url: %s, target_model: own}, {url: %s, priority: 1, target_model: deployment}]", r.serve(reply(401, "text/plain", "")).URL, r.target.URL)
	for range 4 {
		r.post("a", completions, `{"model": "chat"}`)
		r.await(0, 0)
	}
	if row := r.ledger(); row.GetMoney() != "1.20" || row.GetEstimatedCost() != 0 {
		t.Errorf("the ledger has %v", row)
	}
}

// It has the only slot and the only place at its target. The provider's key changes while it runs.
func TestABackgroundCallCanBeCancelledAndDeleted(t *testing.T) {
	t.Parallel()
	var state atomic.Value
	state.Store("in_progress")
	r := newRig(t, "usage: {}, max_active: 1", func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.URL.Path != "/v1/responses" && req.Header.Get("Authorization") != "Bearer second":
			w.WriteHeader(http.StatusUnauthorized)
		case req.Method == http.MethodDelete, state.Load() == "deleted":
			state.Store("deleted")
			http.NotFound(w, req)
		case strings.HasSuffix(req.URL.Path, "/cancel"):
			state.Store("cancelled")
		default:
			fmt.Fprintf(w, `{"id": "r1", "status": %q, "usage": {"output_tokens": 7}}`, state.Load())
		}
	})
	r.startTargets("provider: openai\nmax_wait: 20s\nkeys: [{name: user, header: X-Tenant}]\nprovider_key_file: "+r.file("key", "first"), "[{url: %s, max_calls: 1}]", r.target.URL)
	r.want(r.post("a", "/v1/responses", `{"model": "big", "background": true}`), http.StatusOK, "in_progress")
	r.eventually("it is polled", func() bool { return r.calls.Load() > 2 })
	r.file("key", "second")
	r.proxy.Reload()
	r.want(r.post("a", "/v1/responses/"+r.tagged("a", "r1")+"/cancel", ""), http.StatusOK, "")
	r.do(http.MethodDelete, "/v1/responses/"+r.tagged("a", "r1"), "", "X-Tenant: a")
	if row := r.ledger(); row.GetMeters()["output"] != 7 || row.GetEstimatedCost() != 0 {
		t.Errorf("the ledger has %v", row)
	}
}

func TestARefusedAttemptCostsNoTokens(t *testing.T) {
	t.Parallel()
	const rate = "scope: TENANT, capacity: 9000, refill: 1, period: 59m"
	r := newRig(t, "buckets: [{name: cost, "+rate+"}, {name: tokens, meter: tokens, "+rate+"}, {name: calls, charge: PERMIT, "+rate+"}]",
		reply(429, "", "", "Retry-After: 600")).start("provider: openai")
	r.want(r.post("a", completions, chat), http.StatusTooManyRequests, "")
	r.wantUsed("a", "", map[string]int64{"cost": 0, "tokens": 0, "calls": 1})
}

func TestAStreamThatBreaksPaysForItsTime(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}", streams(func(w http.ResponseWriter, req *http.Request) {
		time.Sleep(1100 * time.Millisecond) // it reasons
		breaks(w, req)
	})).start("provider: anthropic")
	r.post("a", "/v1/messages", `{"model": "big", "stream": true, "max_tokens": 20}`)
	if row := r.ledger(); row.GetEstimatedMeters()["output"] != 20 {
		t.Errorf("the ledger has %v", row)
	}
}

func TestAStreamThatBreaksAtItsHeadersIsFree(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
		io.Copy(io.Discard, req.Body)
		w.Header().Set("Content-Type", events)
		send(w, "")
		breaks(w, req)
	}).start("provider: openai" + prices)
	began := time.Now()
	r.post("a", completions, stream)
	if row := r.ledger(); row.GetMeters()["money"] != 0 && time.Since(began) < time.Second {
		t.Errorf("the ledger has %v", row)
	}
}

func TestAStreamThatEndsAfterTheHold(t *testing.T) {
	t.Parallel()
	const created = `data: {"response": {"status": "in_progress"}}` + "\n\n"
	const reasons = `data: {"type": "response.output_item.added", "item": {"type": "reasoning"}}` + "\n\n"
	const fails = `data: {"response": {"status": "failed", "error": {"code": "server_error"}}}`
	for name, c := range map[string]struct {
		start, end, outcome string
		output              int64
	}{
		"refused":               {started, `data: {"error": {"type": "overloaded_error"}}`, "busy", 0},
		"failed":                {created, fails, "failed", 0},
		"failed in reasoning":   {created, reasons + fails, "failed", 20},
		"failed after text":     {created, `data: {"delta": "word"}` + "\n\n" + fails, "failed", 20},
		"failed with usage":     {created, reasons + strings.Replace(fails, `"error"`, `"usage": {"output_tokens": 7}, "error"`, 1), "failed", 7},
		"while it reasons":      {created, "", "interrupted", 20},
		"without a final event": {created, `data: {"delta": "word"}`, "served", 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			relayed := make(chan struct{})
			r := newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
				io.Copy(io.Discard, req.Body)
				w.Header().Set("Content-Type", events)
				send(w, c.start)
				<-relayed
				send(w, c.end+"\n\n")
			}).start("provider: openai" + prices)
			resp, err := r.open(t.Context(), http.MethodPost, "/v1/responses", `{"model": "big", "stream": true, "max_output_tokens": 20}`, "X-Tenant: a")
			if close(relayed); err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			io.Copy(io.Discard, resp.Body)
			line, used := r.callLines(1)[0], r.ledger().GetMeters()
			if !strings.Contains(line, c.outcome+":200") || used["output"] != c.output || (used["money"] > 0) != (c.output > 0) {
				t.Errorf("got %s, and the ledger has %v", line, used)
			}
		})
	}
}
