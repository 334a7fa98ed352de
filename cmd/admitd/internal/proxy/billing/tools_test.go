package billing

import (
	"cmp"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/admitd/admit/cmd/admitd/internal/proxy/provider"
	"github.com/admitd/admit/internal/llm"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

var toolPrices = map[string]float64{
	"image_generation": 0.17, "shell": 0.03, "code_execution": 0.05, "web_search": 0.01,
	"google_search": 0.014, "google_maps": 0.025, "retrieval": 0.0025,
}

// Each call has tokens for 200 millionths.
func TestHostedToolsAreCharged(t *testing.T) {
	const (
		image    = `{"type": "image_generation_call", "result": "QUJD"}`
		search   = `{"type": "web_search_call"}`
		citation = `"choices": [{"message": {"annotations": [{"url_citation": {"url": "a"}}, {"url_citation": {"url": "b"}}]}}],`
	)
	grounding := func(fields string) string { return `"candidates": [{"groundingMetadata": {` + fields + `}}],` }
	for name, c := range map[string]struct {
		model, request, response, usage string
		// tool is what makes the charge an estimate on a route without tool prices, and fee what the prices add.
		tool string
		fee  int64
	}{
		"no tool":            {response: `"output": [{"type": "message"}, {"type": "function_call"}],`},
		"two images":         {response: `"output": [` + image + "," + image + `],`, tool: "image_generation", fee: 340_000},
		"an image's tokens":  {response: `"output": [` + image + `], "tool_usage": {"image_gen": {"input_tokens": 9, "output_tokens": 99}},`, tool: "image_generation", fee: 170_000},
		"no image's tokens":  {response: `"tool_usage": {"image_gen": {"input_tokens": 0}},`},
		"a failed image":     {response: `"output": [{"status": "failed", "type": "image_generation_call"}, ` + image + `],`, tool: "image_generation", fee: 170_000},
		"a repeated query":   {response: grounding(`"webSearchQueries": ["a", "", "a"]`), tool: "google_search", fee: 14_000},
		"a hosted shell":     {response: `"output": [{"type": "shell_call", "environment": {"container_id": "c"}}],`, tool: "shell", fee: 30_000},
		"a local shell":      {response: `"output": [{"type": "shell_call"}],`},
		"a container":        {response: `"container": {"id": "c"},`, tool: "code_execution", fee: 50_000},
		"counted executions": {response: `"container": {"id": "c"},`, usage: `, "server_tool_use": {"code_execution_requests": 3}`, tool: "code_execution", fee: 150_000},
		"searches":           {response: `"output": [` + search + "," + search + `],`, tool: "web_search", fee: 20_000},
		"a chat's search":    {request: `, "web_search_options": {}`, response: citation, tool: "web_search", fee: 10_000},
		"without citations":  {request: `, "web_search_options": {}`, tool: "web_search", fee: 10_000},
		"a gateway's search": {response: citation, usage: `, "server_tool_use": {"web_search_requests": 2}`, tool: "web_search", fee: 20_000},
		"Google's queries":   {response: grounding(`"webSearchQueries": ["a", "b"], "imageSearchQueries": ["c"]`), tool: "google_search", fee: 42_000},
		"a data store":       {response: grounding(`"retrievalQueries": ["a", "b"]`), tool: "retrieval", fee: 2500},
		"places":             {response: grounding(`"groundingChunks": [{"maps": {"uri": "a"}}, {"maps": {"uri": "b"}}]`), tool: "google_maps", fee: 25_000},
		"an interaction":     {usage: `, "grounding_tool_count": [{"count": 2, "type": "google_search"}]`, tool: "google_search", fee: 28_000},
		"a free model":       {model: "free", response: `"output": [` + image + "," + search + `],`, fee: -200},
	} {
		charge := func(prices map[string]float64) Charge {
			call := callTo(t, "/v1/responses", `{"model": "`+cmp.Or(c.model, "m")+`", "messages": []`+c.request+"}")
			call.ToolPrices = prices
			return billFor(t, call, "", Target{}).Charge(0, reportOf(call, `{`+c.response+`"usage": {"input_tokens": 100, "output_tokens": 10`+c.usage+`}}`))
		}
		if got := charge(toolPrices); got.Money != 200+c.fee || got.Estimated {
			t.Errorf("%s: got %+v, want exactly %d", name, got, 200+c.fee)
		}
		if got := charge(nil); got.Money > 200 || got.Estimated != (c.tool != "") {
			t.Errorf("%s, without prices: got %+v, want only tokens and the tool %q", name, got, c.tool)
		}
	}
}

func TestAModelsOwnSearchPriceComesFirst(t *testing.T) {
	call := callTo(t, "/v1/responses", `{"model": "m"}`)
	call.ToolPrices = toolPrices
	bill := billFor(t, call, `, "search_context_cost_per_query": {"search_context_size_medium": 0.025}`, Target{})
	got := bill.Charge(0, reportOf(call, `{"output": [{"type": "web_search_call"}], "usage": {"input_tokens": 100, "output_tokens": 10}}`))
	if got.Money != 25_200 || got.Estimated {
		t.Errorf("got %+v", got)
	}
}

func TestAStreamIsChargedOnceForEachToolCall(t *testing.T) {
	const image = `{"type": "image_generation_call"}`
	one := `data: {"item": ` + image + `, "type": "response.output_item.added"}` + "\n\n" +
		`data: {"type": "response.output_item.done", "item": ` + image + "}\n\n"
	failed := strings.Replace(one, `done", "item": {`, `done", "item": {"status": "failed", `, 1)
	end := `data: {"type": "response.completed", "response": {"output": [` + image + "," + image + `], "usage": {"input_tokens": 1, "output_tokens": 1}}}` + "\n\n"
	for name, stream := range map[string]string{"whole": one + one + end, "cut off": one + failed + one, "only its end": end} {
		call := callTo(t, "/v1/responses", `{"model": "m", "stream": true}`)
		call.ToolPrices = toolPrices
		reader := provider.NewUsageReader(call, &http.Response{Header: http.Header{"Content-Type": {"text/event-stream"}}, Body: io.NopCloser(strings.NewReader(stream))})
		io.Copy(io.Discard, reader)
		report, _ := reader.Report(name == "cut off", 0)
		if got := billFor(t, call, "", Target{}).Charge(0, report).Money; got < 340_000 || got > 341_000 {
			t.Errorf("%s: got %d, want two images", name, got)
		}
	}
}

func TestABudgetReservesEachOfferedTool(t *testing.T) {
	for fields, want := range map[string]int64{
		`"tools": [{"type": "image_generation"}, {"type": "image_generation"}, {"type": "mcp"}]`:             170_000,
		`"tools": [{"type": "web_search_20250305"}, {"type": "code_execution_20250825"}]`:                    60_000,
		`"tools": [{"googleSearch": {}}, {"google_maps": {}}]`:                                               39_000,
		`"tools": [{"name": "shell", "input_schema": {}}]`:                                                   0,
		`"tools": [{"type": "function", "name": "f"}]`:                                                       0,
		`"web_search_options": {}`:                                                                           10_000,
		`"tools": [{"type": "web_search_20260209", "max_uses": 8}, {"type": "code_execution_20260120"}]`:     80_000,
		`"tools": [{"type": "image_generation"}], "max_tool_calls": 3`:                                       510_000,
		`"tools": [{"type": "shell", "environment": {"type": "container_auto"}}]`:                            30_000,
		`"tools": [{"type": "shell", "environment": {"type": "local"}}]`:                                     0,
		`"tools": {"google_search": {}}`:                                                                     14_000,
		`"input": [{"role": "user"}, {"type": "additional_tools", "tools": [{"type": "image_generation"}]}]`: 170_000,
		`"tools": 7`: 0,
	} {
		body := `{"model": "m", ` + fields + "}"
		call := callTo(t, "/v1/responses", body)
		without := billFor(t, call, "", Target{}).Reservation(0)[llm.MeterMoney]
		call.ReadTools(&provider.Request{Body: []byte(body)}, toolPrices)
		if got := billFor(t, call, "", Target{}).Reservation(0)[llm.MeterMoney] - without; got != want {
			t.Errorf("%s: the tools reserve %d, want %d", fields, got, want)
		}
	}
}

func TestThePriceFileCanContradictAPatternForADatedName(t *testing.T) {
	file, err := ParseLiteLLM([]byte(`{"m": {"input_cost_per_token": 2e-6}, "m-2024-08-06": {"input_cost_per_token": 2e-6},
		"m-2024-05-13": {"input_cost_per_token": 5e-6}, "solo-2024-05-13": {"input_cost_per_token": 5e-6}}`))
	if err != nil {
		t.Fatal(err)
	}
	discount := Price{{Rates: Rates{provider.Input: 1}}}
	terms := &Terms{Provider: provider.Named("openai"), Targets: []Target{{}}, Prices: Prices{File: file, Tokens: map[string]Price{"m*": discount, "solo*": discount}}}
	for model, guess := range map[string]bool{"m": false, "m-2024-08-06": false, "m-2025-01-01": false, "m-2024-05-13": true, "solo-2024-05-13": true} {
		call := callTo(t, "/v1/responses", `{"model": "`+model+`"}`)
		bill, err := New(terms, NewMeters([]*admitv1.Bucket{moneyBudget}, nil), call, "", "")
		if err != nil {
			t.Fatal(err)
		}
		if got := bill.Charge(0, reportOf(call, `{"usage": {"input_tokens": 100, "output_tokens": 0}}`)); got.Money != 100 || (got.Guess != "") != guess {
			t.Errorf("%s: got %+v, want a guess to be %t", model, got, guess)
		}
	}
}

func TestAStreamThatEndsEarlyPaysForItsTools(t *testing.T) {
	const (
		search = `data: {"type": "response.output_item.added", "item": {"type": "web_search_call"}}` + "\n\n"
		failed = `data: {"type": "response.failed", "response": {"error": {"code": "server_error"}, "output": [], "usage": {"input_tokens": 1, "output_tokens": 1}}}` + "\n\n"
		opened = `data: {"type": "response.completed", "response": {"output": [{"type": "web_search_call", "action": {"type": "open_page"}}], "usage": {"input_tokens": 1, "output_tokens": 1}}}` + "\n\n"
	)
	block := func(kind, name string) string {
		return `data: {"type": "content_block_start", "content_block": {"name": "` + name + `", "type": "` + kind + `"}}` + "\n\n"
	}
	for stream, want := range map[string]int64{
		search + search:          20_000,
		search + search + failed: 20_000,
		search + opened:          0,
		`data: {"type": "response.output_item.done", "item": {"type": "shell_call", "environment": {"container_id": "c"}}}` + "\n\n": 30_000,
		block("server_tool_use", "web_search") + block("server_tool_use", "bash_code_execution"):                                     60_000,
		block("tool_use", "web_search"): 0,
	} {
		call := callTo(t, "/v1/responses", `{"model": "m", "stream": true}`)
		call.ToolPrices = toolPrices
		reader := provider.NewUsageReader(call, &http.Response{Header: http.Header{"Content-Type": {"text/event-stream"}}, Body: io.NopCloser(strings.NewReader(stream))})
		io.Copy(io.Discard, reader)
		report, _ := reader.Report(true, 0)
		if got := billFor(t, call, "", Target{}).Charge(0, report).Money; got/1000 != want/1000 {
			t.Errorf("%sgot %d, want %d and a few tokens", stream, got, want)
		}
	}
}

func TestAFailedResponsePaysForItsTools(t *testing.T) {
	for output, want := range map[string]int64{`{"type": "image_generation_call"}`: 170_000, "": 0} {
		call := callTo(t, "/v1/responses", `{"model": "m", "web_search_options": {}}`)
		call.ToolPrices = map[string]float64{"image_generation": 0.17}
		body := `{"error": {"code": "server_error"}, "output": [` + output + `], "usage": null}`
		reader := provider.NewUsageReader(call, &http.Response{Body: io.NopCloser(strings.NewReader(body))})
		io.Copy(io.Discard, reader)
		report, billed := reader.Report(false, 0)
		if got := billFor(t, call, "", Target{}).Charge(0, report); billed != (want > 0) || (billed && (got.Money < want || !got.Estimated)) {
			t.Errorf("%s: billed %t, %+v; want an estimate of at least %d", body, billed, got, want)
		}
	}
}

func TestAModelsOwnSearchPriceIsReserved(t *testing.T) {
	const body, search = `{"model": "m", "tools": [{"type": "web_search"}]}`, `, "search_context_cost_per_query": {"search_context_size_medium": 0.025}`
	call := callTo(t, "/v1/responses", body)
	without := billFor(t, call, search, Target{}).Reservation(0)[llm.MeterMoney]
	call.ReadTools(&provider.Request{Body: []byte(body)}, nil)
	if got := billFor(t, call, search, Target{}).Reservation(0)[llm.MeterMoney] - without; got != 25_000 {
		t.Errorf("the search reserves %d", got)
	}
}

func TestCodeExecutionIsFreeBesideAnthropicsNewerWebTools(t *testing.T) {
	for tool, fee := range map[string]int64{"web_search_20250305": 50_000, "web_search_preview": 50_000, "web_search_20260209": 0, "web_fetch_20260318": 0} {
		body := `{"model": "m", "tools": [{"type": "` + tool + `"}]}`
		call := callTo(t, "/v1/messages", body)
		call.ReadTools(&provider.Request{Body: []byte(body)}, toolPrices)
		got := billFor(t, call, "", Target{}).Charge(0, reportOf(call, `{"container": {"id": "c"}, "usage": {"input_tokens": 100, "output_tokens": 10}}`))
		if got.Money != 200+fee || got.Estimated {
			t.Errorf("%s: got %+v, want exactly %d", tool, got, 200+fee)
		}
	}
}

func TestOlderGeminiModelsPayForOneSearchInEachPrompt(t *testing.T) {
	for model, want := range map[string]int64{"gemini-2.5-pro": 1, "gemini-3-pro": 2} {
		call := callTo(t, "/v1beta/models/"+model+":generateContent", "{}")
		call.ToolPrices = toolPrices
		got := reportOf(call, `{"candidates": [{"groundingMetadata": {"webSearchQueries": ["a", "b"]}}]}`).Tools["google_search"]
		if got != want {
			t.Errorf("%s: got %d searches, want %d", model, got, want)
		}
	}
}
