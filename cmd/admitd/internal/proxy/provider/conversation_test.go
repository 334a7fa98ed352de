package provider

import (
	"net/http"
	"strings"
	"testing"
)

func TestTheTurnsOfAConversationShareItsKey(t *testing.T) {
	long := strings.Repeat("x", plainPromptBytes)
	// Each row is the turns of one conversation.
	seen := map[string]bool{"": true}
	for _, turns := range [][]string{
		{`{"prompt_cache_key": "a", "input": "one"}`, `{"prompt_cache_key": "a", "input": "two"}`},
		{`{"conversation": "b", "input": "one"}`, `{"conversation": {"id": "b"}, "input": "two"}`},
		{
			`{"messages": [{"role": "system", "content": "It is noon"}, {"role": "user", "content": [{"text": "c", "cache_control": {}}]}]}`,
			`{"messages": [{"role": "system", "content": "It is late"}, {"role": "user", "content": "c"}, {"role": "assistant", "content": "d"}]}`,
		},
		{`{"messages": [{"role": "system", "content": "It is noon"}, {"role": "user", "content": "e"}]}`},
		{`{"input": "f"}`, `{"input": [{"role": "developer", "content": "c"}, {"role": "user", "content": "f"}, {"type": "reasoning"}]}`},
		{`{"contents": [{"parts": [{"text": "g"}]}]}`, `{"contents": [{"parts": [{"text": "g"}]}, {"role": "model"}]}`},
		{`{"prompt": "` + long + `"}`, `{"prompt": "` + long + ` and more"}`},
	} {
		first := conversationOf(t, turns[0], nil)
		for _, turn := range turns {
			if got := conversationOf(t, turn, nil); got != first || seen[got] {
				t.Errorf("%.100s: got %.20q after %.20q", turn, got, first)
			}
		}
		seen[first] = true
	}
	for _, name := range sessionHeaders {
		if got := conversationOf(t, `{"prompt_cache_key": "a"}`, http.Header{http.CanonicalHeaderKey(name): {"h"}}); got != "h" {
			t.Errorf("%s: got %q", name, got)
		}
	}
	for _, body := range []string{`{}`, `{"messages": []}`, `{"prompt": [1, 2]}`, `{"input": null}`, `{"messages": {"a": 1}}`} {
		if got := conversationOf(t, body, nil); got != "" {
			t.Errorf("%s: got %q", body, got)
		}
	}
}

func conversationOf(t *testing.T, body string, h http.Header) string {
	t.Helper()
	req := &Request{Method: http.MethodPost, Path: "/v1/responses", Body: []byte(body)}
	c, err := readCall(req)
	if err != nil {
		t.Fatal(err)
	}
	key, _ := req.Conversation(&c, h)
	return key
}
