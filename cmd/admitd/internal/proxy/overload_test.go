package proxy_test

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// bucket returns the pool's first bucket.
func (r *rig) bucket() *admitv1.BucketHealth {
	r.t.Helper()
	resp, err := r.admit.Status().QueueHealth(r.t.Context(), &admitv1.QueueHealthRequest{Pool: "p"})
	if err != nil {
		r.t.Fatal(err)
	}
	return resp.GetPools()[0].GetBuckets()[0]
}

func (r *rig) signalOverload(calls int) {
	r.t.Helper()
	for range calls {
		err := r.admit.Do(r.t.Context(), client.Work{Pool: "p", Tenant: "a"}, func(_ context.Context, p *client.Permit) error {
			p.SetOverloaded()
			return nil
		})
		if err != nil {
			r.t.Fatal(err)
		}
	}
	r.await(0, 0)
}

func TestSignalsLowerAnAdaptiveLimit(t *testing.T) {
	const target, token = time.Second, "data: {\"choices\":[{\"delta\":{\"content\":\"a\"}}]}\n\n"
	status := func(code int) func(http.ResponseWriter) { return func(w http.ResponseWriter) { w.WriteHeader(code) } }
	stream := func(first string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.Header().Set("Content-Type", "text/event-stream")
			send(w, first)
			time.Sleep(target + target/10)
			send(w, token)
		}
	}
	whole := func(body string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			time.Sleep(target + target/10)
			io.WriteString(w, body)
		}
	}
	for name, c := range map[string]struct {
		settings, body string
		respond        func(http.ResponseWriter)
		limit          int64
	}{
		"429":                   {"", "{}", status(429), 1},
		"503":                   {"", "{}", status(503), 1},
		"529":                   {"", "{}", status(529), 1},
		"400":                   {"", "{}", status(400), 2},
		"500":                   {"", "{}", status(500), 2},
		"refused connection":    {"", "{}", nil, 1},
		"timeout":               {"target_timeout: 1s", "{}", func(http.ResponseWriter) { time.Sleep(2 * target) }, 1},
		"late first token":      {"first_byte_target: 1s", `{"stream":true}`, stream("data: {\"choices\":[{\"delta\":{\"role\":\"assistant\"}}]}\n\n"), 1},
		"late second token":     {"first_byte_target: 1s", `{"stream":true}`, stream(token), 2},
		"late without a target": {"", `{"stream":true}`, stream(""), 2},
		"late short answer":     {"first_byte_target: 1s", "{}", whole(`{"usage":{"completion_tokens":1}}`), 1},
		"long answer":           {"first_byte_target: 1s", "{}", whole(`{"usage":{"completion_tokens":500}}`), 2},
		"written fast":          {"first_byte_target: 1s", "{}", whole(`{"usage":{"completion_tokens":500},"timings":{"predicted_ms":9.5}}`), 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var misbehaves atomic.Bool
			r := newRig(t, "buckets: [{name: b, scope: POOL, concurrent: true, charge: PERMIT, capacity: 2, adaptive: {}}]", func(w http.ResponseWriter, _ *http.Request) {
				if w.Header().Set("Connection", "close"); misbehaves.Swap(false) {
					c.respond(w)
				}
			}).start("provider: openai\nmax_wait: 0s\n" + c.settings)
			r.eventually("the limit has grown", func() bool {
				r.post("a", completions, "{}")
				r.await(0, 0)
				return r.bucket().GetCapacity() == 2
			})
			r.signalOverload(5) // one more lowers the limit
			if misbehaves.Store(true); c.respond == nil {
				r.target.Close()
			}
			r.post("a", completions, c.body)
			if r.await(0, 0); r.bucket().GetAdaptive().GetLimit() != c.limit {
				t.Errorf("got %v, want a limit of %d", r.bucket(), c.limit)
			}
			if c.respond != nil { // nothing holds the next call
				r.want(r.post("a", completions, "{}"), 200, "")
			}
		})
	}
}
