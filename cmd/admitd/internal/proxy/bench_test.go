package proxy_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
)

// BenchmarkChat is for profiles: a 4 KB chat call through the proxy and its node, with the caller and the target in the same process.
func BenchmarkChat(b *testing.B) {
	const bucket = "scope: POOL, capacity: 1000000000, refill: 1000000000, period: 1s"
	r := newRig(b, "usage: {by: [model]}, fairness: {unit: COST}, buckets: [{name: r, charge: PERMIT, "+bucket+"}, {name: t, meter: tokens, "+bucket+"}]",
		func(w http.ResponseWriter, req *http.Request) {
			io.Copy(io.Discard, req.Body)
			w.Header().Set("Content-Type", "application/json")
			io.WriteString(w, `{"id":"1","model":"m","choices":[{"message":{"content":"ten words"}}],"usage":{"prompt_tokens":1000,"completion_tokens":10}}`)
		}).start("provider: openai")
	r.http.Transport.(*http.Transport).MaxIdleConnsPerHost = 1000
	body := `{"model":"m","max_tokens":1024,"messages":[{"role":"user","content":"` + strings.Repeat("four words of prompt ", 200) + `"}]}`
	b.ReportAllocs()
	b.SetParallelism(32)
	b.ResetTimer()
	b.RunParallel(func(pb *testing.PB) {
		for pb.Next() {
			r.want(r.post("a", "/v1/chat/completions", body), http.StatusOK, "")
		}
	})
}
