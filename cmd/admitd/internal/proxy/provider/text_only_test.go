package provider

import (
	"strings"
	"testing"
)

func TestOnlyKnownTextShowsItsSize(t *testing.T) {
	for want, bodies := range map[unseenInput][]string{
		noUnseenInput: {
			`{"model": "m", "temperature": 1, "top_a": 0.1, "previous_response_id": null, "mcp_servers": [ ], "prompt": [[1, 2]]}`,
			`{"messages": [{"name": "ann", "role": "user", "content": "a {\"type\": \"image\"}"}, {"role": "assistant", "audio": null, "provider_specific_fields": {"refusal": null},
				"tool_calls": [{"id": "1", "type": "function", "function": {"name": "f"}}]}], "tools": [{"type": "function"}]}`,
			`{"system": [{"type": "text", "text": "a", "cache_control": {"type": "ephemeral"}}], "tools": [{"input_schema": {}}, {"type": "bash_20250124"}],
				"messages": [{"role": "user", "output_config": {"effort": "high"}, "content": [{"type": "tool_use", "id": "1", "input": {"type": "image"}},
				{"type": "tool_result", "tool_use_id": "1", "content": [{"type": "text", "text": "a"}]}]}]}`,
			`{"input": [{"id": "rs_1", "type": "reasoning", "summary": [], "encrypted_content": "x"}, {"type": "function_call_output", "output": "a"}]}`,
			`{"contents": [{"parts": [{"text": "a"}, {"functionResponse": {"id": "1", "name": "f", "response": {"fileData": {"a": 1}}}}]}],
				"tools": {"functionDeclarations": [{"name": "f"}], "googleSearch": null}}`,
			`{"input": [{"type": "additional_tools", "id": "1", "tools": [{"type": "namespace", "tools": [{"type": "custom"}]}]}], "client_metadata": {"a": "b"}}`,
			`{"input": [{"id": "rs_1", "type": "reasoning", "content": [{"type": "reasoning_text", "text": "a"}]}]}`,
			`{"requests": [{"model": "m", "content": {"parts": [{"text": "a"}]}}]}`,
			`{"messages": [{"role": "user", "content": [{"toolResult": {"toolUseId": "1", "content": [{"json": {"a": 1}}]}}]}], "toolConfig": {"tools": [{"toolSpec": {}}]}}`,
		},
		unseenAtStart: {
			`{"messages": [{"role": "user", "content": [{"type": "text", "text": "a"}, {"type": "hologram"}]}]}`,
			`{"messages": [{"role": "user", "content": [{"type": "tool_result", "content": [{"type": "document"}]}]}]}`,
			`{"messages": [{"role": "user", "content": [{"image_url": "https://example.com/a.png"}]}]}`,
			`{"messages": [{"role": "user", "images": ["AAAA"]}]}`,
			`{"messages": [{"role": "assistant", "audio": {"id": "audio_1"}}]}`,
			`{"input": [{"id": "msg_1", "type": null}]}`,
			`{"input": [{"id": "rs_1", "type": "reasoning", "summary": [], "content": [], "encrypted_content": null}]}`,
			`{"prompt": {"id": "pmpt_1"}}`,
			`{"contents": [{"parts": [{"fileData": {"fileUri": "files/1"}}]}]}`,
			`{"contents": [{"parts": [{"functionResponse": {"name": "f", "parts": [{"inlineData": {"data": "AAAA"}}]}}]}]}`,
		},
		unseenAtAnyTime: {
			`{"input": "a", "conversation": "conv_1"}`,
			`{"messages": [], "thread": {"previous_message_id": "msg_1"}}`,
			`{"input": "a", "tools": [{"type": "function"}, {"type": "oracle"}]}`,
			`{"input": [{"type": "additional_tools", "tools": [{"type": "web_search"}]}]}`,
			`{"contents": [], "tools": [{"functionDeclarations": [], "urlContext": {}}]}`,
			`{"messages": [], "toolConfig": {"tools": [{"systemTool": {"name": "grounding"}}]}}`,
		},
	} {
		for _, body := range bodies {
			r, err := parseRequest([]byte(body))
			if got, field := r.unseenInput(); got != want || (field == "") != (want == noUnseenInput) || err != nil {
				t.Errorf("got %d and %v, want %d for %s", got, err, want, body)
			}
		}
	}
}

func TestABudgetCountsSchemasAndEncryptedText(t *testing.T) {
	long := strings.Repeat("word", 50_000)
	for _, body := range []string{
		`{"input": "a", "text": {"format": {"schema": {"description": "` + long + `"}}}}`,
		`{"input": [{"type": "compaction", "encrypted_content": "` + long + `"}]}`,
	} {
		c, err := readCall(&Request{Method: "POST", Path: "/v1/responses", Body: []byte(body)})
		if got := c.Most(Limits{Input: 1e6})[Input]; got/100 != 625 || err != nil {
			t.Errorf("%.50s reserves %d, with %v; want 50,000 and the margin", body, got, err)
		}
	}
}

func TestOnlyEncryptedTextIsCappedAtTheInputLimit(t *testing.T) {
	long := strings.Repeat("word", 50_000)
	for field, want := range map[string]int64{"encrypted_content": 10_000, "text": 62_500} {
		c, err := readCall(&Request{Method: "POST", Path: "/v1/responses", Body: []byte(`{"input": [{"type": "compaction", "` + field + `": "` + long + `"}]}`)})
		if got := c.Most(Limits{Input: 10_000})[Input]; got/100 != want/100 || err != nil {
			t.Errorf("%s reserves %d, with %v; want %d", field, got, err, want)
		}
	}
}
