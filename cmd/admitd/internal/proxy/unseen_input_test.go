package proxy_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
)

const readsUpTo200k = "provider: openai\nprices: {big: {input: 3, output: 0, cache_read: 3, max_input_tokens: 200000}}"

// Each call of the burst costs 0.30, so the fourth spends the budget. Its body is as small as the earlier calls'.
func TestABurstWithUnseenInputExceedsABudgetByOneCall(t *testing.T) {
	t.Parallel()
	arrived := make(chan struct{})
	r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
		tokens, _, inBurst := strings.Cut(req.URL.RawQuery, "&")
		if inBurst {
			<-arrived
		}
		reply(200, "application/json", `{"usage": {"output_tokens": 1, "input_tokens": `+tokens+`}}`)(w, req)
	}).start(readsUpTo200k)
	var callers sync.WaitGroup
	for range 20 {
		callers.Go(func() { r.want(r.post("a", completions+"?0", asking(1)), http.StatusOK, "") })
	}
	callers.Wait()
	r.await(0, 0)
	r.calls.Store(0)
	for range 24 {
		callers.Go(func() {
			r.post("a", completions+"?100000&burst", `{"model": "big", "messages": [{"role": "user", "content": [{"type": "file", "file": {"file_data": "x"}}]}]}`)
		})
	}
	r.await(1, 23)
	close(arrived)
	callers.Wait()
	if ran := r.calls.Load(); ran != 4 {
		t.Errorf("%d calls ran, and cost %v", ran, r.used("a", ""))
	}
}

// The budget covers one call at the model's limit.
func TestABurstOfTextRunsAtOnce(t *testing.T) {
	t.Parallel()
	finish := make(chan struct{})
	r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
		io.Copy(io.Discard, req.Body)
		select {
		case <-finish:
		case <-t.Context().Done():
		}
		generating(1)(w, req)
	}).start(readsUpTo200k)
	var callers sync.WaitGroup
	for range 60 {
		callers.Go(func() { r.want(r.post("a", completions, asking(1)), http.StatusOK, "") })
	}
	r.await(60, 0)
	close(finish)
	callers.Wait()
}

func TestBackgroundCallsDoNotHoldUpTheirTenantsOthers(t *testing.T) {
	t.Parallel()
	r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == completions {
			generating(1)(w, req)
			return
		}
		reply(200, "application/json", `{"id": "resp_1", "object": "response", "status": "queued"}`)(w, req)
	}).start("max_wait: 1s\nshutdown_timeout: 1ms\n" + readsUpTo200k)
	for range 3 {
		r.want(r.post("a", "/v1/responses", `{"model": "big", "background": true}`), http.StatusOK, "")
	}
	r.want(r.post("a", completions, asking(1)), http.StatusOK, "")
}

func TestTheLogNamesTheFieldWithUnseenInput(t *testing.T) {
	t.Parallel()
	r := newRig(t, oneDollar, generating(1)).start(readsUpTo200k)
	r.want(r.post("a", completions, asking(1)), http.StatusOK, "")
	r.want(r.post("a", completions, withImage), http.StatusOK, "")
	r.want(r.post("a", completions, `{"model": "big", "oracle": "on"}`), http.StatusOK, "")
	if log := r.log.String(); strings.Count(log, " field=") != 2 || !strings.Contains(log, " field=messages") || !strings.Contains(log, " field=oracle") {
		t.Errorf("the log is:\n%s", log)
	}
}
