package provider

import (
	"encoding/json"
	"net/http"
	"strings"
)

// openAI charges the larger of max_tokens and its estimate of the prompt when a request arrives,
// also if it fails, and documents no refund.
type openAI struct{ generic }

func (openAI) Read(req *Request) (Call, error) { return readCall(req) }

// Meters raises the charge for a prompt that was estimated too low. The remaining tokens in the headers cannot
// correct that during a backlog, when the bucket is empty already.
func (openAI) Meters(c *Call, u Usage) map[string]int64 {
	input := u.AllInput()
	return map[string]int64{MeterInput: input, MeterOutput: u.AllOutput(), MeterTokens: max(c.reserved, input)}
}

var openAIHeaders = map[string]string{Requests: "X-Ratelimit-Remaining-Requests", MeterTokens: "X-Ratelimit-Remaining-Tokens"}

func (openAI) Remaining(h http.Header) map[string]Level { return remaining(h, openAIHeaders) }

func (openAI) ErrorBody(e Error) []byte {
	kind, code := "invalid_request_error", strings.ToLower(e.Reason)
	switch {
	case e.Quota:
		kind, code = "insufficient_quota", "insufficient_quota"
	case e.Status == http.StatusTooManyRequests:
		kind, code = "rate_limit_error", "rate_limit_exceeded"
	case e.Status >= http.StatusInternalServerError:
		kind = "server_error"
	}
	body, _ := json.Marshal(object{"error": object{"message": e.Message, "type": kind, "param": nil, "code": code}})
	return body
}
