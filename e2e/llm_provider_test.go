package e2e

import (
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// llmLimits are the provider's limits per minute. It allows llmBurst of each at once.
var llmLimits = map[string]float64{"requests": 2400, "input": 720_000, "output": 240_000, "large-model": 300}

const (
	llmBurst   = 3 * time.Second
	llmLatency = 50 * time.Millisecond
)

type llmRequest struct {
	Model     string `json:"model"`
	Prompt    string `json:"prompt"`
	MaxTokens int    `json:"max_tokens"`
	User      string `json:"user,omitempty"`
}

// llmCall is a request that the provider served, with what it used of each limit.
type llmCall struct {
	at            time.Time
	tenant, model string
	used          map[string]float64
}

func (c llmCall) tokens() float64 { return c.used["input"] + c.used["output"] }

// llmProvider enforces llmLimits by its own clock and token count. It shares no code with admit.
type llmProvider struct {
	mu       sync.Mutex
	missing  map[string]float64 // from each limit's burst, as of refilled
	refilled time.Time
	served   []llmCall
	refused  int
}

func (p *llmProvider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var req llmRequest
	if err := json.NewDecoder(r.Body).Decode(&req); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	input, output := len(strings.Fields(req.Prompt)), req.MaxTokens-rand.N(req.MaxTokens/2+1)
	used := map[string]float64{"requests": 1, "input": float64(input), "output": float64(output)}
	if req.Model == "large" {
		used["large-model"] = 1
	}
	if !p.charge(llmCall{tenant: req.User, model: req.Model, used: used}, w.Header()) {
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		return
	}
	pause(llmLatency)
	_ = json.NewEncoder(w).Encode(map[string]any{"usage": map[string]int{"prompt_tokens": input, "completion_tokens": output}})
}

func (p *llmProvider) charge(call llmCall, header http.Header) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	call.at = time.Now()
	next := map[string]float64{}
	for name, perMinute := range llmLimits {
		next[name] = max(p.missing[name]-perMinute*call.at.Sub(p.refilled).Minutes(), 0) + call.used[name]
		left := perMinute*llmBurst.Minutes() - next[name]
		if left < 0 {
			p.refused++
			return false
		}
		header.Set("X-RateLimit-Remaining-"+name, strconv.Itoa(int(left)))
	}
	p.missing, p.refilled, p.served = next, call.at, append(p.served, call)
	return true
}

func (p *llmProvider) report() (served []llmCall, refused int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clip(p.served), p.refused
}

// A provider that refused nothing would let any gateway pass.
func TestLLMProviderEnforcesEachLimit(t *testing.T) {
	t.Parallel()
	for name, perMinute := range llmLimits {
		var p llmProvider
		call := llmCall{used: map[string]float64{name: perMinute*llmBurst.Minutes() + 1}}
		if p.charge(call, http.Header{}) {
			t.Errorf("%s: allowed more than the burst", name)
		}
		call.used[name] -= 2
		if !p.charge(call, http.Header{}) || p.charge(call, http.Header{}) {
			t.Errorf("%s: want the burst to be allowed once", name)
		}
	}
}

func startLLMProvider(t testing.TB) (p *llmProvider, url string) {
	p = &llmProvider{}
	server := httptest.NewServer(p)
	t.Cleanup(server.Close)
	return p, server.URL
}
