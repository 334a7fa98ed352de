package provider

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
)

func TestEveryIDInAPathIsFound(t *testing.T) {
	for _, c := range []struct{ base, path, want string }{
		{"", "/v1/responses", "/v1/responses"},
		{"", "/v1/responses/compact/", "/v1/responses/compact/"},
		{"", "/v1/responses/compact/x", "/v1/responses/COMPACT/x"},
		{"", "/openai/v1//Responses;a=b//id;c/input_items", "/openai/v1//Responses;a=b//ID;C/input_items"},
		{"", `/v1\conversations\id/items/msg`, `/v1\conversations\ID/items/msg`},
		{"", "/v1/responses/id/%2e%2e%2fother", "/v1/responses/ID/%2E%2E%2FOTHER"},
		{"", "/v1beta/interactions/id:cancel", "/v1beta/interactions/ID:cancel"},
		{"", "/download/v1beta/files/id:download", "/download/v1beta/files/ID:download"},
		{"", "/v1/messages/batches/id/results", "/v1/messages/batches/ID/results"},
		{"", "/v1/vector_stores/a/files/b/content", "/v1/vector_stores/A/files/B/content"},
		{"/v1/responses/", "/id/cancel", "/ID/cancel"},
	} {
		p := OwnedPathOf(c.base, c.path)
		if got := p.ReplaceIDs(strings.ToUpper); p.kind == "" || got != c.want {
			t.Errorf("%s became %s, %q; want %s", c.path, got, p.kind, c.want)
		}
	}
}

func TestEveryIDInABodyIsFound(t *testing.T) {
	for body, want := range map[string]string{
		`{"previous_response_id" : "a" , "previous_response_id":null}`:      `{"previous_response_id" : "A" , "previous_response_id":null}`,
		`{"PreviousInteractionId":"\u0061","\u0063onversation":"b"}`:        `{"PreviousInteractionId":"A","\u0063onversation":"B"}`,
		`{"conversation":{"id":"a", "x":"y", "ID":"b"},"request_id":"c"}`:   `{"conversation":{"id":"A", "x":"y", "ID":"B"},"request_id":"C"}`,
		`{"conversation":"","id":"a","metadata":{"conversation":"a"}}`:      `{"conversation":"","id":"a","metadata":{"conversation":"a"}}`,
		`{"prompt_cache_options":{"ttl":"a","comparison_response_id":"b"}}`: `{"prompt_cache_options":{"ttl":"a","comparison_response_id":"B"}}`,
		`{"x":[{"file_ids":["a", "b"],"y":"c"},"d",{"fileUri":"files/e"}]}`: `{"x":[{"file_ids":["A", "B"],"y":"c"},"d",{"fileUri":"files/E"}]}`,
		`{"conversation":1}`:                 "",
		`{"conversation":["a"]}`:             "",
		`{"conversation":{"id":{"id":"a"}}}`: "",
		`previous_response_id=a`:             "",
	} {
		req := &Request{Body: []byte(body)}
		err := req.UntagIDs(OwnedPathOf("", "/v1/responses"), "", func(id string) (string, bool) { return strings.ToUpper(id), true })
		if (err != nil) != (want == "") || (err == nil && string(req.Body) != want) {
			t.Errorf("%s became %s, %v; want %s", body, req.Body, err, want)
		}
	}
}

func TestOnlyOwnedIDsAreTagged(t *testing.T) {
	for kind, want := range map[string]string{
		"application/json": "{\n" + `"id": "a+a", "conversation": {"id": "\u0062+b"}, "previous_response_id": null,
			"metadata": {"id": "c"}, "output": [{"id": "d", "text": "{\"id\": \"a\"}"}]}`,
		"text/event-stream": `: "` + "\n" + `data: {"response": {"id": "a+a", "previous_response_id": "b+b"}}` + "\n\n" +
			`data: {"item": {"id": "d"}, "item_id": "d"}` + "\n\n" + `data: {"interaction": {"id": "a+a"}, "interaction_id": "a+a"}`,
	} {
		body := strings.NewReplacer("+a", "", "+b", "").Replace(want)
		for _, source := range []io.Reader{strings.NewReader(body), iotest.OneByteReader(strings.NewReader(body))} {
			resp := &http.Response{Header: http.Header{"Content-Type": {kind}}, Body: io.NopCloser(source)}
			OwnedPathOf("", "/v1/responses").TagIDs(http.MethodPost, resp, func(id string) string { return id + "+" + id })
			if got, err := io.ReadAll(resp.Body); err != nil || string(got) != strings.Replace(want, `\u0062`, "b", 1) {
				t.Errorf("got %s, %v; want %s", got, err, want)
			}
		}
	}
}
