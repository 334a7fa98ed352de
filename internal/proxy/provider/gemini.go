package provider

import (
	"cmp"
	"encoding/json"
	"net/http"
)

// gemini limits only input tokens, and reports no limits in headers.
type gemini struct{ generic }

func (gemini) Read(req *Request) (Call, error) { return readCall(req) }

func (gemini) Meters(_ *Call, u Usage) map[string]int64 {
	return map[string]int64{MeterInput: u.AllInput(), MeterOutput: u.AllOutput(), MeterTokens: u.AllInput()}
}

func (gemini) Authorize(h http.Header, key string) { h.Set("X-Goog-Api-Key", key) }

var geminiErrors = map[int]string{
	http.StatusUnauthorized:        "UNAUTHENTICATED",
	http.StatusForbidden:           "PERMISSION_DENIED",
	http.StatusTooManyRequests:     "RESOURCE_EXHAUSTED",
	http.StatusInternalServerError: "INTERNAL",
	http.StatusBadGateway:          "UNAVAILABLE",
	http.StatusServiceUnavailable:  "UNAVAILABLE",
	http.StatusGatewayTimeout:      "DEADLINE_EXCEEDED",
}

func (gemini) ErrorBody(e Error) []byte {
	body, _ := json.Marshal(object{"error": object{"code": e.Status, "message": e.Message, "status": cmp.Or(geminiErrors[e.Status], "INVALID_ARGUMENT")}})
	return body
}
