package proxy_test

import (
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

const inBackground = `{"model": "big", "background": true, "max_output_tokens": 9000}`

func TestABackgroundCallOutlastsAFailedProbe(t *testing.T) {
	t.Parallel()
	var done atomic.Bool
	r := newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
		switch {
		case req.URL.Path == "/v1/models":
			w.WriteHeader(http.StatusGatewayTimeout)
		case req.URL.Path == completions: // a call without an answer brings a probe
			io.Copy(io.Discard, req.Body)
			hangs(w, req)
		case done.Load():
			io.WriteString(w, `{"id": "r1", "status": "completed", "usage": {"output_tokens": 7}}`)
		default:
			io.WriteString(w, `{"id": "r1", "status": "queued"}`)
		}
	})
	r.startTargets("provider: openai\nshutdown_timeout: 1s"+prices, "[{url: %s}, {url: %s, priority: 1}]", r.target.URL, r.serve(http.NotFound).URL)
	r.want(r.post("a", "/v1/responses", inBackground), http.StatusOK, "queued")
	go r.post("a", completions, chat)
	r.eventually("the probe has failed", func() bool { return strings.Contains(r.log.String(), "unanswered=probe") })
	time.Sleep(1200 * time.Millisecond) // a call looks at its target's health once a second
	done.Store(true)
	r.callLines(1)
	if !strings.Contains(r.log.String(), "output_tokens=7 cost=7e-05 estimated=false") {
		t.Errorf("the call was not charged its result:\n%s", &r.log)
	}
}

func TestABackgroundCallWhosePollsAreRefusedEnds(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodGet {
			w.WriteHeader(http.StatusForbidden)
		}
		io.WriteString(w, `{"id": "r1", "status": "queued"}`)
	}).start("provider: openai\nshutdown_timeout: 1s" + prices)
	r.want(r.post("a", "/v1/responses", inBackground), http.StatusOK, "queued")
	if row := r.ledger(); row.GetEstimatedMeters()["output"] != 9000 || r.calls.Load() != 1+5 {
		t.Errorf("after %d requests, the ledger has %v", r.calls.Load(), row)
	}
}

func TestACompletionWindowNeedsAPriceAndIsChargedNoGuessedOutput(t *testing.T) {
	t.Parallel()
	r := newRig(t, "usage: {}, "+oneDollar, func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodGet {
			w.WriteHeader(http.StatusNotFound)
		}
		io.WriteString(w, `{"id": "r1", "status": "queued"}`)
	}).start("provider: openai\nprices: {big: {input: 4, output: 10, cache_read: 4, tiers: {8h: 0.5}}}")
	within := func(window string) string {
		return `{"model": "big", "background": true, "background_options": {"completion_window": "` + window + `"}}`
	}
	r.want(r.post("a", "/v1/responses", within("2h")), http.StatusBadRequest, "lacks the service tier")
	r.want(r.post("a", "/v1/responses", within("8h")), http.StatusOK, "queued")
	if row := r.ledger(); row.GetMeters()["output"] != 0 || row.GetEstimatedMeters()["money"] != 2 {
		t.Errorf("the ledger has %v", row)
	}
}
