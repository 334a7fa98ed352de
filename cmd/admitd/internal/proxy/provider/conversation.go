package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
	"strings"
)

// sessionHeaders are where agents name their conversation.
var sessionHeaders = []string{"Session-Id", "Session_id", "X-Claude-Code-Session-Id", "X-Session-Id"}

// plainPromptBytes is how much of the start of a plain-text prompt identifies its conversation, since each turn appends
// to the end.
const plainPromptBytes = 1024

// minCachedTokens is the shortest prompt whose cache is worth keeping. Providers rarely cache a shorter one.
const minCachedTokens = 1024

// Conversation returns a key that all turns of the call's conversation share, or "": its session key, or else the
// user's first message. short means that the prompt is too short to be worth caching. A call with a session key is
// never short, since its history may be stored at the target.
func (req *Request) Conversation(c *Call, h http.Header) (key string, short bool) {
	if c.Kind != Counted || c.Endpoint == embeddings {
		return "", false
	}
	for _, name := range sessionHeaders {
		if key := h.Get(name); key != "" {
			return key, false
		}
	}
	r, _ := req.parse()
	if key := cmp.Or(r.text("prompt_cache_key"), r.text("conversation"), r.object("conversation").text("id")); key != "" {
		return key, false
	}
	for _, name := range []string{"messages", "input", "contents", "prompt"} {
		if field := r[name]; len(field) > 0 {
			return firstMessage(field), c.Estimate.AllInput() < minCachedTokens
		}
	}
	return "", false
}

// firstMessage returns the text of the first message in list, and decodes no further. It skips system prompts, which
// many conversations share and some change.
func firstMessage(list []byte) string {
	d := json.NewDecoder(bytes.NewReader(list))
	first, _ := d.Token()
	if text, plain := first.(string); plain {
		return text[:min(len(text), plainPromptBytes)]
	}
	var message map[string]any
	for d.More() && d.Decode(&message) == nil {
		if role := message["role"]; role != "system" && role != "developer" {
			var text strings.Builder
			writeText(&text, message)
			return text.String()
		}
		clear(message)
	}
	return ""
}

// writeText writes only a message's text. It omits what changes between turns: cache markers, and whether the text is
// wrapped in a list.
func writeText(to *strings.Builder, value any) {
	switch v := value.(type) {
	case string:
		to.WriteString(v)
	case []any:
		for _, part := range v {
			writeText(to, part)
		}
	case map[string]any:
		for _, name := range []string{"content", "parts", "text"} {
			writeText(to, v[name])
		}
	}
}
