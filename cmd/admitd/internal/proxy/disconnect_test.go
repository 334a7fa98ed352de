package proxy_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"
)

// The target needs 3 seconds for its usage, and its caller leaves at once.
func TestACallWhoseCallerLeaves(t *testing.T) {
	t.Parallel()
	const usage = `{"usage": {"prompt_tokens": 20000, "completion_tokens": 70, "prompt_tokens_details": {"cached_tokens": 19000}}}`
	long := strings.Replace(stream, "Hi", strings.Repeat("word", 100_000), 1)
	for name, c := range map[string]struct {
		settings, path, request, start string
		finishes                       bool
	}{
		"with a price":                    {prices, completions, chat, "", true},
		"after early headers":             {prices, completions, chat, " ", true},
		"self-hosted":                     {"", completions, chat, "", false},
		"self-hosted and free":            {"\nprices: {big: {input: 0, output: 0}}", completions, chat, "", false},
		"told to cancel":                  {prices + "\non_disconnect: cancel", completions, chat, "", false},
		"a short stream":                  {prices, completions, stream, "\n", false},
		"a stream that is told to finish": {"\non_disconnect: finish", completions, stream, "\n", true},
		"a long prompt that is not known": {prices, completions, long, "\n", true},
		"a long prompt that is reported":  {prices, "/v1/messages", long, started, false},
		"a stream that does not stop":     {prices, "/v1beta/interactions", stream, "\n", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx, leave := context.WithCancel(t.Context())
			finished := make(chan bool, 1)
			r := newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
				text := usage
				if io.Copy(io.Discard, req.Body); strings.Contains(c.request, "stream") {
					w.Header().Set("Content-Type", events)
					text = "data: " + usage + "\n\n"
				}
				if c.start != "" {
					send(w, c.start)
				}
				leave()
				wait := patience
				if c.finishes {
					wait = 3 * time.Second
				}
				select {
				case <-time.After(wait):
					send(w, text)
					finished <- true
				case <-req.Context().Done():
					finished <- false
				}
			}).start("provider: openai" + c.settings)
			r.open(ctx, http.MethodPost, c.path, c.request, "X-Tenant: a")
			if <-finished != c.finishes {
				t.Fatalf("finished is %t", !c.finishes)
			}
			row := r.ledger()
			exact := row.GetMeters()["output"] == 70 && row.GetMeters()["cache_read"] == 19000
			if estimated := row.GetEstimatedCost() > 0; exact != c.finishes || estimated == c.finishes || row.GetMeters()["output"] > 1024 {
				t.Errorf("the ledger has %v", row)
			}
		})
	}
}

// abandon leaves a call once the target has it. The target responds when the gate opens.
func abandon(t *testing.T, settings string) (r *rig, gate chan struct{}) {
	ctx, leave := context.WithCancel(t.Context())
	gate = make(chan struct{})
	r = newRig(t, "usage: {}", func(w http.ResponseWriter, req *http.Request) {
		io.Copy(io.Discard, req.Body)
		send(w, " ")
		leave()
		select {
		case <-gate:
			io.WriteString(w, `{"usage": {"completion_tokens": 7}}`)
		case <-req.Context().Done():
		}
	}).start("provider: openai\n" + settings + prices)
	r.open(ctx, http.MethodPost, completions, chat, "X-Tenant: a")
	return r, gate
}

func TestAnAbandonedCallCountsAgainstMaxRequests(t *testing.T) {
	t.Parallel()
	r, gate := abandon(t, "max_requests: 2")
	defer close(gate)
	time.Sleep(200 * time.Millisecond) // for its handler to end, if it were to
	r.want(r.post("a", completions, chat), http.StatusTooManyRequests, "too many requests in the proxy")
}

func TestAStopWaitsForAnAbandonedCall(t *testing.T) {
	t.Parallel()
	for timeout, want := range map[string]string{"1m": "7 0", "1ms": "1024 1024"} {
		r, gate := abandon(t, "shutdown_timeout: "+timeout)
		if timeout == "1m" {
			time.AfterFunc(1500*time.Millisecond, func() { close(gate) })
		}
		r.stop()
		if row := r.ledger(); fmt.Sprint(row.GetMeters()["output"], row.GetEstimatedMeters()["output"]) != want {
			t.Errorf("with a timeout of %s, the ledger has %v", timeout, row)
		}
	}
}
