package provider

import (
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/internal/llm"
)

func TestOpenAICharge(t *testing.T) {
	prompt := `"messages": [{"content": "` + strings.Repeat("four ", 800) + `"}]`
	image := `"messages": [{"url": "data:image/png;base64,` + strings.Repeat("QUJD", 500_000) + `"}]`
	for body, want := range map[string][2]int64{
		`{"max_tokens": 4096, ` + prompt + `}`:                                       {4096, 4096},
		`{"max_completion_tokens": 10, ` + prompt + `}`:                              {1000, 1010},
		`{"max_output_tokens": 2e3, "n": 3}`:                                         {6000, 6000},
		`{"max_tokens": null, ` + image + `}`:                                        {1600, 1620},
		`{"messages": [{"content": "` + strings.Repeat("ACGT", 50_000) + `"}]}`:      {50_000, 50_010},
		`{"input": "\"data\":\"` + strings.Repeat("ACGT", 50_000) + `"}`:             {50_000, 50_010},
		`{"input": [{"data": "` + strings.Repeat(`10234\n`, 40_000) + `"}]}`:         {60_000, 60_010},
		`{"input": "` + strings.Repeat(`\u03BB\u0041\u4e2d\ud83d\ude00`, 400) + `"}`: {1000, 1001},
		`{"input": [[` + strings.Repeat(`100234, `, 998) + `1], [2]]}`:               {1000, 1000},
		`{"input": [{"data" : "` + strings.Repeat(`QU\/`, 40_000) + `"}]}`:           {1600, 1620},
		`{"max_tokens": -5, "n": "x"}`:                                               {1, 1},
		`{"max_tokens": 1e300, "n": 9223372036854775807}`:                            {maxCount * maxChoices, maxCount * maxChoices},
	} {
		c, err := openAI{}.Read(&Request{Method: http.MethodPost, Path: "/v1/chat/completions", Body: []byte(body)})
		if got := (openAI{}).Meters(&c, Usage{})[llm.MeterTokens]; err != nil || got < want[0] || got > want[1] {
			t.Errorf("%.60s: got %d, %v; want %v", body, got, err, want)
		}
	}
}

func read(c Call, kind string, body io.Reader) (*UsageReader, string) {
	c.endpoint = endpointOf(http.MethodPost, "/completions")
	r := NewUsageReader(&c, &http.Response{Header: http.Header{"Content-Type": {kind}}, Body: io.NopCloser(body)})
	r.HideUsage = c.OmitsUsage
	out, _ := io.ReadAll(r)
	return r, string(out)
}

func (r *UsageReader) total() Usage {
	report, _ := r.Report(false, 0)
	return report.Total()
}

func TestUsage(t *testing.T) {
	const sse = "text/event-stream; charset=utf-8"
	estimate := Usage{Input: 7, Output: 1024}
	for name, c := range map[string]struct {
		kind, body string
		want       Usage
	}{
		"responses": {sse, "event: response.created\r\ndata: {\"response\":{\"usage\":null,\"error\":null}}\r\n\r\n" +
			`data: {"response":{"usage":{"input_tokens":30,"input_tokens_details":{"cached_tokens":10,"cache_write_tokens":5},"output_tokens":4},` +
			`"tools":[{"properties":{"usage":{"input_tokens":999}}}]}}`, Usage{15, 10, 5, Output: 4}},
		"a tool's input is not the usage": {"application/json",
			"{\n \"content\": [{\"input\": {\"usage\": {\"output_tokens\": 999}, \"error\": {}}}],\n \"usage\": {\n  \"input_tokens\": 3, \"output_tokens\": 2\n }\n}", Usage{Input: 3, Output: 2}},
		"many steps": {"application/json", `{"usage":{"input_tokens":9000,"iterations":[` + strings.Repeat(`{"input_tokens":1,"type":"message"},`, 9000) +
			`{"type":"compaction","input_tokens":50,"output_tokens":5}]}}`, Usage{Input: 9050, Output: 5}},
		"steps in two events": {sse, strings.Repeat(`data: {"usage":{"iterations":[{"type":"compaction","input_tokens":50}]}}`+"\n", 2), Usage{Input: 50}},
		"Gemini's array": {"application/json", `[{"usageMetadata":{"promptTokenCount":9}},{"usageMetadata":{"promptTokenCount":9,"cachedContentTokenCount":4,` +
			`"toolUsePromptTokenCount":2,"candidatesTokenCount":3,"thoughtsTokenCount":20,"totalTokenCount":34}}]`, Usage{7, 4, Output: 3, Reasoning: 20}},
		"text that is repeated": {sse, `data: {"delta":"1234"}` + "\n" + `data: {"text":"1234","item":{"content":[{"text":"1234"}]}}` + "\n" +
			`data: {"choices":[{"delta":{"reasoning":"\u03bb\u03bb","reasoning_content":"\u03bb\u03bb","refusal":"5678"}}]}`, Usage{Input: 7, Output: 3}},
		"after deep nesting": {"application/json", `{"a":` + strings.Repeat(`[{"b":`, 99) + "1" + strings.Repeat("}]", 99) + `,"usage":{"total_tokens":8}}`, Usage{Input: 8}},
		"after megabytes":    {"application/json", `{"data":[` + strings.Repeat("0.25,", 400_000) + `1],"usage":{"prompt_tokens":8}}`, Usage{Input: 8}},
		"none":               {"application/json", `{"status": "queued"}`, estimate},
		"not JSON":           {"text/html", `<p>"}]: {"usage": [`, estimate},
		"a stream without":   {sse, ": a comment with a \"\n" + `data: {"choices":[{"delta":{"role":"assistant","content":"12345678"}}]}` + "\n\n", Usage{Input: 7, Output: 2}},
	} {
		r, out := read(Call{Estimate: estimate}, c.kind, iotest.HalfReader(strings.NewReader(c.body)))
		if out != c.body || r.total() != c.want || r.Failed() {
			t.Errorf("%s: got %+v, failed: %t; want %+v", name, r.total(), r.Failed(), c.want)
		}
	}
}

// Whatever a model writes, and however the network cuts it up, only the usage event is missing.
func TestAStreamKeepsItsText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		piece := rapid.SampledFrom([]string{`"`, `\`, "\n", `"usage":{"prompt_tokens":1}`, `"choices":[]`, "}", "{", "é", strings.Repeat("x", 9000)})
		var text strings.Builder
		for _, pieces := range rapid.SliceOf(rapid.SliceOfN(piece, 0, 5)).Draw(t, "chunks") {
			chunk, _ := json.Marshal(object{"choices": []object{{"delta": object{"content": strings.Join(pieces, "")}}}, "usage": nil})
			text.WriteString("data: " + string(chunk) + "\n\n")
		}
		const end = "\ndata: [DONE]"
		var parts []io.Reader
		for rest := text.String() + `data: {"choices": [], "usage": {"prompt_tokens": 11, "completion_tokens": 22}}` + "\n" + end; rest != ""; {
			n := min(rapid.IntRange(1, 20000).Draw(t, "size"), len(rest))
			parts, rest = append(parts, strings.NewReader(rest[:n])), rest[n:]
		}
		r, out := read(Call{OmitsUsage: true}, "text/event-stream", io.MultiReader(parts...))
		if out != text.String()+end || r.total() != (Usage{Input: 11, Output: 22}) {
			t.Fatalf("got %+v and %q", r.total(), out)
		}
	})
}

func TestRetryAfter(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for value, want := range map[string]time.Duration{
		"3": 3 * time.Second, "0.5": 500 * time.Millisecond, "Tue, 01 Jan 2030 00:01:00 GMT": time.Minute,
		"": 0, "-1": 0, "NaN": 0, "soon": 0, "Mon, 31 Dec 2029 00:00:00 GMT": 0, "1e99": maxRetryAfter,
	} {
		if got := RetryAfter(http.Header{"Retry-After": {value}}, now); got != want {
			t.Errorf("%q: got %v, want %v", value, got, want)
		}
	}
}

func TestOnlySome429sEndByWaiting(t *testing.T) {
	for _, c := range []struct {
		provider, body string
		want           bool
	}{
		{"openai", `{"error": {"code": "rate_limit_exceeded", "message": "Rate limit reached"}}`, true},
		{"openai", `<html>`, true},
		{"openai", `{"error": {"code": "rate_limit_exceeded", "message": "Request too large for a model"}}`, false},
		{"openai", `{"error": {"type": "insufficient_quota", "code": null}}`, false},
		{"anthropic", `{"error": {"type": "rate_limit_error"}}`, true},
		{"anthropic", `{"error": {"details": {"error_code": "enforced_spend_limit_reached"}}}`, false},
	} {
		r, _ := read(Call{}, "application/json", strings.NewReader(c.body))
		r.status = http.StatusTooManyRequests
		if _, got := r.Refusal(time.Now()); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
