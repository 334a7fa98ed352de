package proxy_test

import (
	"io"
	"net/http"
	"sync"
	"testing"
)

const (
	imageRequest  = `{"model": "big", "max_output_tokens": 10, "tools": [{"type": "image_generation"}]}`
	imageResponse = `{"output": [{"type": "image_generation_call"}], "usage": {"input_tokens": 4, "output_tokens": 1}}`
)

func TestHostedToolsSpendABudget(t *testing.T) {
	t.Parallel()
	r := newRig(t, oneDollar, reply(200, "application/json", imageResponse)).start("provider: openai\ntool_prices: {image_generation: 0.30}" + prices)
	var callers sync.WaitGroup
	for range 50 {
		callers.Go(func() { r.post("a", "/v1/responses", imageRequest) })
	}
	callers.Wait()
	r.callLines(50)
	// A budget is exceeded by at most one call.
	if served := r.calls.Load(); served != 4 {
		t.Errorf("the provider served %d calls, want 4", served)
	}
	r.wantUsed("a", "", map[string]int64{"dollars": 4 * 300_020})
}

// The provider finishes such a call and bills it, so its tools are charged as they were reserved.
func TestACallWithoutAResponsePaysForItsOfferedTools(t *testing.T) {
	t.Parallel()
	for name, beginsBody := range map[string]bool{"no headers": false, "half of a body": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, oneDollar, func(w http.ResponseWriter, req *http.Request) {
				io.Copy(io.Discard, req.Body)
				if beginsBody {
					w.Header().Set("Content-Type", "application/json")
					io.WriteString(w, `{"id": "resp_1", "output": [`)
					w.(http.Flusher).Flush()
				}
				<-req.Context().Done()
			}).start("provider: openai\ntarget_timeout: 2s\ntool_prices: {image_generation: 0.30, file_search: 0.1}" + prices)
			r.post("a", "/v1/responses", imageRequest)
			r.callLines(1)
			if used := r.used("a", "")["dollars"]; used < 300_000 || used > 301_000 {
				t.Errorf("the budget has used %d, want one image and a few tokens", used)
			}
		})
	}
}
