package provider

import (
	"bytes"
	"cmp"
	"encoding/json"
	"net/http"
)

// anthropic limits input and output separately. It counts the output that was generated, not
// max_tokens, and no input that was read from its cache.
type anthropic struct{}

func (anthropic) Read(req *Request) (Call, error) {
	c, err := readCall(req)
	if c.Kind == Counted && bytes.Contains(req.Body, []byte(`"cache_control"`)) {
		c.Guesses = append(c.Guesses, MeterInput, MeterTokens)
	}
	return c, err
}

func (anthropic) Meters(_ *Call, u Usage) map[string]int64 {
	input := u.AllInput() - u[CacheRead]
	return map[string]int64{MeterInput: input, MeterOutput: u.AllOutput(), MeterTokens: input + u.AllOutput()}
}

var anthropicHeaders = map[string]string{
	Requests:    "Anthropic-Ratelimit-Requests-Remaining",
	MeterInput:  "Anthropic-Ratelimit-Input-Tokens-Remaining",
	MeterOutput: "Anthropic-Ratelimit-Output-Tokens-Remaining",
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
