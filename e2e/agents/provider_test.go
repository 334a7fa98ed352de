//go:build linux

package agents

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
)

// prices lacks the model that Codex asks for, as an older file would, and has the one that is served.
const prices = `{"served": {"litellm_provider": "openai", "input_cost_per_token": 2e-6, "cache_read_input_token_cost": 1e-6, "output_cost_per_token": 8e-6}}`

// call is a request that the provider has served and billed.
type call struct {
	account, session, cacheKey string
	input, cached, output      int
}

// millionths returns what the call costs at the prices above.
func (c call) millionths() int { return 2*(c.input-c.cached) + c.cached + 8*c.output }

// provider mocks the Responses API, with an account for each key. It responds to a prompt with
// a tool call that prints $NOTE or searches the web, and to the tool's output by quoting it.
type provider struct {
	mu    sync.Mutex
	calls []call
}

type object = map[string]any

func (p *provider) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch req.URL.Path {
	case "/v1/models":
		fmt.Fprint(w, `{"object":"list","data":[{"id":"served","object":"model"}]}`)
	case "/v1/alpha/search":
		fmt.Fprint(w, `{"output":"a search result"}`)
	case "/v1/responses":
		p.respond(w, req)
	default:
		http.NotFound(w, req)
	}
}

func (p *provider) respond(w http.ResponseWriter, req *http.Request) {
	var body struct {
		CacheKey string `json:"prompt_cache_key"`
		Input    []struct {
			Type            string
			Content, Output json.RawMessage
		}
	}
	if json.NewDecoder(req.Body).Decode(&body) != nil || len(body.Input) == 0 {
		http.Error(w, "unreadable request", http.StatusBadRequest)
		return
	}
	p.mu.Lock()
	n := len(p.calls) + 1
	c := call{
		account: strings.TrimPrefix(req.Header.Get("Authorization"), "Bearer "), session: req.Header.Get("Session-Id"), cacheKey: body.CacheKey,
		input: 12_000 + 101*n, cached: 1024 * n % 12_000, output: 40 + n,
	}
	p.calls = append(p.calls, c)
	p.mu.Unlock()

	item := object{
		"type": "custom_tool_call", "id": fmt.Sprint("ctc_", n), "call_id": fmt.Sprint("call_", n), "name": "exec",
		"input": `text((await tools.exec_command({cmd: "printenv NOTE", login: false})).output)`,
	}
	for _, input := range body.Input {
		if strings.Contains(string(input.Content), searchPrompt) {
			item["input"] = `text(await tools.web__run({search_query: [{q: "admit"}]}))`
		}
	}
	if last := body.Input[len(body.Input)-1]; last.Type == "custom_tool_call_output" {
		item = object{
			"type": "message", "id": fmt.Sprint("msg_", n), "role": "assistant",
			"content": []object{{"type": "output_text", "text": "The tool returned " + string(last.Output)}},
		}
	}
	id := fmt.Sprint("resp_", n)
	w.Header().Set("Content-Type", "text/event-stream")
	for _, event := range []object{
		{"type": "response.created", "response": object{"id": id, "model": "served"}},
		{"type": "response.output_item.done", "output_index": 0, "item": item},
		{"type": "response.completed", "response": object{"id": id, "model": "served", "status": "completed", "output": []object{item}, "usage": object{
			"input_tokens": c.input, "input_tokens_details": object{"cached_tokens": c.cached}, "output_tokens": c.output, "total_tokens": c.input + c.output,
		}}},
	} {
		data, _ := json.Marshal(event)
		fmt.Fprintf(w, "event: %s\ndata: %s\n\n", event["type"], data)
		w.(http.Flusher).Flush()
	}
}

// during returns the calls that were served while f ran.
func (p *provider) during(f func()) []call {
	before := len(p.served())
	f()
	return p.served()[before:]
}

func (p *provider) served() []call {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.calls)
}
