package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/admitd/admit/internal/llm"
)

// anthropicAPI describes Anthropic's format, which reports a stream's input in its first event. input_tokens
// excludes cached tokens.
var anthropicAPI = api{
	name: "anthropic",
	endpoints: map[string]counted{
		"messages":         {name: "messages", stops: true},
		"rawpredict":       {name: "messages"}, // on Vertex AI
		"streamrawpredict": {name: "messages", streams: true},
	},
	prompt:    []string{"messages", "system", "tools"},
	maxTokens: []string{"max_tokens"},
	usage: map[string]field{
		"usage.input_tokens":                             fieldInput,
		"usage.cache_read_input_tokens":                  fieldCached,
		"usage.cache_creation_input_tokens":              fieldWritten,
		"usage.cache_creation.ephemeral_1h_input_tokens": fieldLongInWritten,
		"usage.output_tokens":                            fieldOutput,
		"usage.server_tool_use.web_search_requests":      fieldSearches,
	},
	ignored: []string{
		"usage.cache_creation.ephemeral_5m_input_tokens", "usage.output_tokens_details.thinking_tokens", // parts of other counts
		"usage.server_tool_use.web_fetch_requests", // costs only tokens
	},
	tools:  map[string]toolSign{"container.id": {name: codeExecution}, "delta.container.id": {name: codeExecution}},
	text:   []string{".delta*"},
	begins: []string{"content_block.type"},
	errors: map[string]Verdict{
		"api_error": ServerError, "rate_limit_error": Busy, "overloaded_error": Busy, "enforced_spend_limit_reached": Unusable, "billing_error": Unusable,
	},
	messages: map[string]Verdict{
		"Your credit balance is too low": Unusable, "You have reached your specified ": Unusable, "This organization has been disabled": Unusable,
		"File not found": Missing,
	},
	stored: []string{"files", "batches"},
}

// anthropic limits input and output separately. It counts the output that was generated, not
// max_tokens, and no input that was read from its cache.
type anthropic struct{}

func (anthropic) Read(req *Request) (Call, error) {
	c, err := readCall(req)
	if c.Kind == Counted && bytes.Contains(req.Body, []byte(`"cache_control"`)) {
		c.Guesses = append(c.Guesses, llm.MeterInput, llm.MeterTokens)
	}
	return c, err
}

func (anthropic) Meters(_ *Call, u Usage) map[string]int64 {
	input := u.AllInput() - u[CacheRead]
	return map[string]int64{llm.MeterInput: input, llm.MeterOutput: u.AllOutput(), llm.MeterTokens: input + u.AllOutput()}
}

var anthropicHeaders = map[string]string{
	Requests:        "Anthropic-Ratelimit-Requests-Remaining",
	llm.MeterInput:  "Anthropic-Ratelimit-Input-Tokens-Remaining",
	llm.MeterOutput: "Anthropic-Ratelimit-Output-Tokens-Remaining",
}

func (anthropic) Remaining(h http.Header) map[string]Level { return remaining(h, anthropicHeaders) }

func (anthropic) Authorize(h http.Header, key string) { h.Set("X-Api-Key", key) }

var anthropicErrors = map[int]string{
	http.StatusBadRequest:            "invalid_request_error",
	http.StatusUnauthorized:          "authentication_error",
	http.StatusForbidden:             "permission_error",
	http.StatusNotFound:              "not_found_error",
	http.StatusRequestTimeout:        "timeout_error",
	http.StatusRequestEntityTooLarge: "request_too_large",
	http.StatusTooManyRequests:       "rate_limit_error",
	http.StatusGatewayTimeout:        "timeout_error",
}

func (anthropic) ErrorBody(e Error) []byte {
	body, _ := json.Marshal(object{"type": "error", "error": object{"type": cmp.Or(anthropicErrors[e.Status], "api_error"), "message": e.Message}})
	return body
}
