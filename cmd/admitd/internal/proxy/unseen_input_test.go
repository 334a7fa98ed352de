package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// warmUp runs small calls of tenant a in rounds of 1, 2, 4 and so on, until atOnce calls need not reserve the model's input limit.
func (r *rig) warmUp(path string, atOnce int) {
	r.t.Helper()
	for round := 1; round < atOnce; round *= 2 {
		var callers sync.WaitGroup
		for range round {
			callers.Go(func() { r.want(r.post("a", fmt.Sprint(path, "?warm=", round), asking(1)), http.StatusOK, "") })
		}
		callers.Wait()
		r.await(0, 0)
	}
	r.calls.Store(0)
}

// afterWarmUp serves each round of warmUp once all its calls have arrived, and leaves other calls to target.
func afterWarmUp(target http.HandlerFunc) http.HandlerFunc {
	var arrived atomic.Int64
	proceed := make(chan struct{})
	return func(w http.ResponseWriter, req *http.Request) {
		round, err := strconv.ParseInt(req.URL.Query().Get("warm"), 10, 64)
		if err != nil {
			target(w, req)
			return
		}
		if arrived.Add(1) < 2*round-1 {
			<-proceed
		} else {
			for range round - 1 {
				proceed <- struct{}{}
			}
		}
		reply(200, "application/json", `{"usage": {"output_tokens": 1}}`)(w, req)
	}
}

const readsUpTo200k = "provider: openai\nprices: {big: {input: 3, output: 0, cache_read: 3, max_input_tokens: 200000}}"

// Each call of the burst costs 0.30, so the fourth spends the budget. Nothing in the body shows that.
func TestABurstWithUnseenInputExceedsABudgetByLittle(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		earlier      []int
		atOnce, most int
	}{
		"first calls":             {nil, 3, 6},
		"after small calls":       {make([]int, 20), 3, 6},
		"long after a large call": {append([]int{100_000}, make([]int, 20)...), 1, 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			arrived := make(chan struct{})
			r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
				tokens, _, inBurst := strings.Cut(req.URL.RawQuery, "&")
				if inBurst {
					<-arrived
				}
				reply(200, "application/json", `{"usage": {"output_tokens": 1, "input_tokens": `+tokens+`}}`)(w, req)
			}).start(readsUpTo200k)
			for _, tokens := range c.earlier {
				r.want(r.post("a", fmt.Sprint(completions, "?", tokens), asking(1)), http.StatusOK, "")
				r.await(0, 0)
			}
			r.calls.Store(0)
			var callers sync.WaitGroup
			for range 24 {
				callers.Go(func() { r.post("a", completions+"?100000&burst", asking(1)) })
			}
			r.awaitWaiting(24-c.atOnce, 24)
			close(arrived)
			callers.Wait()
			if ran := int(r.calls.Load()); ran > c.most || r.used("a", "")["dollars"] < 1_000_000 {
				t.Errorf("%d calls ran, and cost %v", ran, r.used("a", ""))
			}
		})
	}
}

// awaitWaiting waits until n calls wait, in the cluster or in the proxy, and the others have reached the target.
func (r *rig) awaitWaiting(n, of int) {
	r.t.Helper()
	r.eventually(fmt.Sprint(n, " calls wait"), func() bool {
		return int(r.calls.Load()) == of-n && strings.Contains(r.monitoring("/metrics").body, fmt.Sprintf("admit_proxy_waiting{route=\"/\"} %d\n", n))
	})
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
	r.awaitWaiting(57, 60)
	for range 5 {
		finish <- struct{}{}
	}
	r.await(55, 0)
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
