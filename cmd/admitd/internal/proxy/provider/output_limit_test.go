package provider

import (
	"net/http"
	"strings"
	"testing"
)

func TestLimitOutputUsesTheEndpointsOwnField(t *testing.T) {
	for _, c := range []struct{ path, body, want, model string }{
		{path: "/v1/chat/completions", body: `{"messages":[]}`, want: `{"max_tokens":7,"messages":[]}`},
		{path: "/v1/chat/completions", body: `{"messages":[],"max_tokens":null}`, want: `{"max_completion_tokens":7,"messages":[]}`, model: "o3"},
		{path: "/openai/deployments/prod/chat/completions", body: `{"messages":[]}`, want: `{"max_completion_tokens":7,"messages":[]}`},
		{path: "/v1/responses", body: `{"input":"<a>"}`, want: `{"input":"<a>","max_output_tokens":7}`, model: "o3"},
		{path: "/v1beta/models/m:generateContent", body: `{}`, want: `{"generationConfig":{"maxOutputTokens":7}}`},
		{path: "/v1beta/models/m:generateContent", body: `{"generation_config":{"seed":1}}`, want: `{"generation_config":{"maxOutputTokens":7,"seed":1}}`},
		{path: "/v1beta/interactions", body: `{}`, want: `{"generation_config":{"max_output_tokens":7}}`},
		{path: "/api/chat", body: `{"options":{"num_predict":-1}}`, want: `{"options":{"num_predict":7}}`},
		{path: "/model/m/converse", body: `{}`, want: `{"inferenceConfig":{"maxTokens":7}}`},
		{path: "/v1/responses", body: `{"max_output_tokens": 9}`},
		{path: "/v1/responses/compact", body: `{}`},
		{path: "/v1/completions", body: `{"prompt":"a"}`},
		{path: "/v1/messages", body: `{"max_tokens":0}`},
		{path: "/v1/embeddings", body: `{}`},
		{path: "/v1/responses", body: `{`},
	} {
		req := &Request{Method: http.MethodPost, Path: c.path, Body: []byte(c.body)}
		if req.LimitOutput(func(string) int64 { return 7 }) {
			req = &Request{Method: http.MethodPost, Path: c.path, Body: SpellChatLimit(req.Body, c.path, c.model)}
		}
		got := strings.TrimSpace(string(req.Body))
		if c.want == "" && got != c.body || c.want != "" && got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
		if call, _ := readCall(req); c.want != "" && call.Most(Limits{Output: 99})[Output] != 7 {
			t.Errorf("%+v: the call reserves %v", c, call.Most(Limits{Output: 99}))
		}
	}
}
