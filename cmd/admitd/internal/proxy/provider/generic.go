package provider

import (
	"encoding/json"
	"net/http"
)

// generic is any HTTP API whose calls all count the same.
type generic struct{}

func (generic) Read(*Request) (Call, error) { return Call{}, nil }

func (generic) Meters(*Call, Usage) map[string]int64 { return nil }

// Remaining reads nothing: no header says which window a count is for.
func (generic) Remaining(http.Header) map[string]Level { return nil }

func (generic) Authorize(h http.Header, key string) { h.Set("Authorization", "Bearer "+key) }

func (generic) ErrorBody(e Error) []byte {
	body, _ := json.Marshal(object{"error": object{"code": e.Reason, "message": e.Message}}) // strings always marshal
	return body
}
