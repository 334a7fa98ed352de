package provider

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime/multipart"
	"net/http"
	"strings"
	"testing"
)

const (
	costText = `Summarize the customer's last message, and list the \"open\" orders that it refers to.\n`
	costTurn = `{"role": "user", "content": "` + costText + costText + `"}`
)

func chatOf(turns int) Request {
	body := `{"model": "m", "max_tokens": 100, "messages": [` + strings.Repeat(costTurn+",", turns) + costTurn + `]}`
	return Request{Method: http.MethodPost, Path: "/v1/chat/completions", ContentType: "application/json", Body: []byte(body)}
}

func batchFileOf(lines int) Request {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	form.WriteField("purpose", "batch")
	file, _ := form.CreateFormFile("file", "batch.jsonl")
	io.WriteString(file, strings.Repeat(`{"custom_id": "a", "method": "POST", "url": "/v1/chat/completions", "body": `+string(chatOf(0).Body)+"}\n", lines))
	form.Close()
	return Request{Method: http.MethodPost, Path: "/v1/files", ContentType: form.FormDataContentType(), Body: body.Bytes()}
}

// untagCopy takes a copy, because a Request keeps what it has parsed.
func untagCopy(tb testing.TB, req Request) {
	err := req.UntagIDs(OwnedPathOf("", req.Path), "", func(string) (string, bool) { return "", false })
	if err != nil {
		tb.Fatal(err)
	}
}

func BenchmarkUntagIDs(b *testing.B) {
	for name, req := range map[string]Request{"conversation": chatOf(10_000), "batch": batchFileOf(6000)} {
		b.Run(name, func(b *testing.B) {
			b.SetBytes(int64(len(req.Body)))
			b.ReportAllocs()
			for b.Loop() {
				untagCopy(b, req)
			}
		})
	}
}

func BenchmarkTagIDs(b *testing.B) {
	body := `{"id": "resp_1", "output": [{"content": [{"text": "` + strings.Repeat(costText, 24_000) + `"}]}]}`
	b.SetBytes(int64(len(body)))
	for b.Loop() {
		resp := &http.Response{Body: io.NopCloser(strings.NewReader(body))}
		OwnedPathOf("", "/v1/responses").TagIDs(http.MethodPost, resp, strings.ToUpper)
		io.Copy(io.Discard, resp.Body)
	}
}

func TestRepeatedKeysAreClassifiedOnce(t *testing.T) {
	const items = 1000
	// A batch's url could hold an ID, so it is copied. The race detector adds an allocation for each line.
	for below, req := range map[float64]Request{3: chatOf(items), 4: batchFileOf(items)} {
		allocations := testing.AllocsPerRun(1, func() { untagCopy(t, req) })
		if allocations >= below*items {
			t.Errorf("%s with %d items: %.0f allocations, want fewer than %.0f for each", req.Path, items, allocations, below)
		}
	}
}

func TestEarlierKeysHideNoID(t *testing.T) {
	var manyKeys strings.Builder
	for i := range 2 * maxKnownFields {
		fmt.Fprintf(&manyKeys, `"k%d": 1, `, i)
	}
	for name, lines := range map[string]string{
		"the same key elsewhere": `{"body": {"metadata": {"file_id": "a"}, "input": {"file_id": "foreign"}}}`,
		"the envelope's key":     `{"body": {"body": {}}} {"body": {"conversation": "foreign"}}`,
		"a list after an object": `{"body": {"file_ids": [{"text": "a"}, "foreign"]}}`,
		"too many keys":          `{"body": {` + manyKeys.String() + `"file_id": "foreign"}}`,
	} {
		_, err := OwnedPath{kind: "responses"}.untagJSON([]byte(lines), ".body", func(string) (string, bool) { return "", false })
		refused, ok := errors.AsType[*NotOwnedError](err)
		if !ok || refused.ID != "foreign" {
			t.Errorf("%s: got %v, want the foreign ID refused", name, err)
		}
	}
}
