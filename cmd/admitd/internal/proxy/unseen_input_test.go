package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
)

// warmUp ends as many calls of tenant a as make a budget stop reserving the model's input limit.
func (r *rig) warmUp(path string) {
	r.t.Helper()
	for range 8 {
		r.want(r.post("a", path+"?warm", asking(1)), http.StatusOK, "")
	}
	r.await(0, 0)
	r.calls.Store(0)
}

// afterWarmUp serves the calls of warmUp, and leaves the others to target.
func afterWarmUp(target http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.URL.RawQuery != "warm" {
			target(w, req)
			return
		}
		reply(200, "application/json", `{"usage": {"output_tokens": 1}}`)(w, req)
	}
}

const readsUpTo200k = "provider: openai\nprices: {big: {input: 3, output: 0, cache_read: 3, max_input_tokens: 200000}}"

// Each call costs 0.30, so the fourth spends the budget. Nothing in the body shows that.
func TestABurstWithUnseenInputExceedsABudgetByAtMostOneCall(t *testing.T) {
	t.Parallel()
	for name, earlier := range map[string][]int{"first calls": nil, "after a small call": {1}, "long after a large call": append([]int{100_000}, make([]int, 20)...)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			arrived := make(chan struct{})
			r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
				if req.URL.RawQuery == "100000&burst" {
					<-arrived
				}
				tokens, _, _ := strings.Cut(req.URL.RawQuery, "&")
				reply(200, "application/json", `{"usage": {"output_tokens": 1, "input_tokens": `+tokens+`}}`)(w, req)
			}).start(readsUpTo200k)
			for _, tokens := range earlier {
				r.want(r.post("a", fmt.Sprint(completions, "?", tokens), asking(1)), http.StatusOK, "")
				r.await(0, 0)
			}
			var callers sync.WaitGroup
			for range 24 {
				callers.Go(func() { r.post("a", completions+"?100000&burst", asking(1)) })
			}
			r.eventually("each call runs or waits", func() bool {
				waiting := 24 + len(earlier) - int(r.calls.Load())
				return waiting < 24 && strings.Contains(r.monitoring("/metrics").body, fmt.Sprintf("admit_proxy_waiting{route=\"/\"} %d\n", waiting))
			})
			close(arrived)
			callers.Wait()
			if used := r.used("a", "")["dollars"]; used/1000 != 1200 {
				t.Errorf("%d calls ran, and cost %d", r.calls.Load(), used)
			}
		})
	}
}

// The budget covers one call at the model's limit. The calls that wait do not keep that reservation.
func TestABurstOfSmallCallsRunsAtOnceAfterItsFirstCalls(t *testing.T) {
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
		callers.Go(func() {
			r.want(r.post("a", completions, `{"model": "big", "prompt": {"id": "stored"}}`), http.StatusOK, "")
		})
	}
	r.await(1, 1)
	for range 8 {
		finish <- struct{}{}
	}
	r.await(52, 0)
	close(finish)
	callers.Wait()
}
