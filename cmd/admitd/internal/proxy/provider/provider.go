// Package provider knows how an API counts calls against its limits, reports usage and words its errors.
package provider

import (
	"net/http"
	"strconv"
	"strings"
)

// Requests is the key for the limit on requests in the result of Remaining. It corresponds to a
// bucket that charges PERMIT, and is not a meter.
const Requests = "requests"

// Provider is one kind of API.
type Provider interface {
	// Read describes a request. Its error is for the caller.
	Read(req *Request) (Call, error)
	// Meters returns what the provider counts against its limits for a call with that usage.
	Meters(c *Call, u Usage) map[string]int64
	// Remaining returns what a response says is left of each limit, by meter.
	Remaining(h http.Header) map[string]Level
	// Authorize adds the provider's key to a request.
	Authorize(h http.Header, key string)
	// ErrorBody returns a JSON error that the provider's SDKs understand.
	ErrorBody(e Error) []byte
}

// Names lists the providers.
var Names = []string{"generic", "openai", "anthropic", "gemini"}

// Named returns the provider with one of Names.
func Named(name string) Provider {
	switch name {
	case "openai":
		return openAI{}
	case "anthropic":
		return anthropic{}
	case "gemini":
		return gemini{}
	}
	return generic{}
}

// Error is an error response that the proxy generates itself.
type Error struct {
	Status int
	// Reason is an identifier such as POOL_RATE.
	Reason, Message string
	// Quota means that a budget is spent, or a tenant's rate limit needs a wait of over an hour, so retrying soon
	// will not help.
	Quota bool
}

// Level is what is left of a limit. PerMinute is its size, or 0 if that is unknown.
type Level struct{ Left, PerMinute int64 }

// remaining reads the headers that hold counts, given by meter.
func remaining(h http.Header, headers map[string]string) map[string]Level {
	left := map[string]Level{}
	for meter, header := range headers {
		if n, err := strconv.ParseInt(h.Get(header), 10, 64); err == nil && n >= 0 { // some gateways send -1 for no limit
			size, _ := strconv.ParseInt(h.Get(strings.Replace(header, "Remaining", "Limit", 1)), 10, 64)
			left[meter] = Level{n, size}
		}
	}
	return left
}

type object = map[string]any
