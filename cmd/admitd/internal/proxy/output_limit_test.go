package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"
)

func TestEachTargetGetsDefaultMaxTokensInItsOwnField(t *testing.T) {
	t.Parallel()
	r := newRig(t, "", func(w http.ResponseWriter, req *http.Request) {
		body, _ := io.ReadAll(req.Body)
		if req.URL.Query().Has("down") {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		w.Write(body)
	})
	const start = "provider: openai\npool: p\ntenant: a\ndefault_max_tokens: 7\ntargets: [{url: '%s%s', target_model: %s}, {url: '%[1]s%[4]s', target_model: %s, priority: 1}]"
	for _, c := range []struct{ first, firstModel, second, secondModel, limit, want string }{
		{"", "llama", "", "gpt-5", "", `{"max_tokens":7,"messages":[],"model":"llama"}`},
		{"?down", "llama", "", "gpt-5", "", `{"max_completion_tokens":7,"messages":[],"model":"gpt-5"}`},
		{"?down", "gpt-5", "", "llama", "", `{"max_tokens":7,"messages":[],"model":"llama"}`},
		{"?down", "llama", "/openai/deployments/prod", "prod", "", `{"max_completion_tokens":7,"messages":[],"model":"prod"}`},
		{"/openai/deployments/prod?down", "prod", "", "llama", "", `{"max_tokens":7,"messages":[],"model":"llama"}`},
		{"", "gpt-4o", "", "llama", `, "max_tokens": 9`, `{"max_tokens":9,"messages":[],"model":"gpt-4o"}`},
	} {
		r.startWith(fmt.Sprintf(start, r.target.URL, c.first, c.firstModel, c.second, c.secondModel))
		r.want(r.post("a", "/chat/completions", `{"messages": [], "model": "m"`+c.limit+"}"), http.StatusOK, c.want)
		r.stop()
	}
}
