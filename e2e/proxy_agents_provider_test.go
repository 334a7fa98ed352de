package e2e

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"
)

// agentCall is what the provider makes of a request. It travels in the query, which the proxy passes on unread.
type agentCall struct {
	tenant string
	// fresh and cached are the prompt's tokens, and output those of the whole answer.
	fresh, cached, output int
}

const agentQuery = "%d;%d;%d;%s"

// agentRates are in millionths for a token. Claude writes a fresh prompt to its cache.
var agentRates = map[string]struct{ fresh, cached, output float64 }{
	"claude-sonnet-4-5-20250929": {3.75, 0.3, 15},
	"gpt-5.4":                    {2.5, 0.25, 15},
	"gpt-next":                   {2, 0.2, 8},
	"llama":                      {},
}

// agentTiers are the factors of the service tiers.
var agentTiers = map[string]float64{"": 1, "priority": 2, "ultra": 3}

// A model writes 50 tokens a second, and sends them in small groups.
const (
	agentTokenTime = 20 * time.Millisecond
	tokensPerEvent = 4
)

// agentProvider speaks Anthropic's and OpenAI's formats, and keeps its own bill. It finishes a call without a stream
// whatever the caller does, and stops a stream when the connection closes.
type agentProvider struct {
	mu    sync.Mutex
	bills map[string]float64
	// events counts what has happened, by model, tenant or name.
	events map[string]int
}

func (p *agentProvider) charge(tenant string, money float64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bills[tenant] += money
}

func (p *agentProvider) bill(tenant string) float64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.bills[tenant]
}

// count adds to an event's number, and returns it.
func (p *agentProvider) count(event string, n int) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events[event] += n
	return p.events[event]
}

func (p *agentProvider) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var c agentCall
	var body struct {
		Model   string
		Stream  bool
		Tier    string `json:"service_tier"`
		Options struct {
			Usage bool `json:"include_usage"`
		} `json:"stream_options"`
	}
	text, _ := io.ReadAll(req.Body)
	_, err := fmt.Sscanf(req.URL.RawQuery, agentQuery, &c.fresh, &c.cached, &c.output, &c.tenant)
	if err != nil || json.Unmarshal(text, &body) != nil {
		http.Error(w, "{}", http.StatusBadRequest)
		return
	}
	if strings.HasSuffix(req.URL.Path, "/batches") { // its usage comes hours later
		p.charge(c.tenant, float64(c.fresh))
		fmt.Fprint(w, `{"id":"batch_1"}`)
		return
	}
	rates, claude := agentRates[body.Model], strings.HasSuffix(req.URL.Path, "/messages")
	tier := agentTiers[body.Tier]
	rates.fresh, rates.cached, rates.output = tier*rates.fresh, tier*rates.cached, tier*rates.output
	p.count(body.Model, 1)
	p.count(c.tenant, 1)
	p.charge(c.tenant, rates.fresh*float64(c.fresh)+rates.cached*float64(c.cached))
	usage := func(output int) string {
		if claude {
			return fmt.Sprintf(`"usage":{"input_tokens":0,"cache_creation_input_tokens":%d,"cache_read_input_tokens":%d,"output_tokens":%d}`, c.fresh, c.cached, output)
		}
		return fmt.Sprintf(`"usage":{"prompt_tokens":%d,"prompt_tokens_details":{"cached_tokens":%d},"completion_tokens":%d}`, c.fresh+c.cached, c.cached, output)
	}
	pause(150 * time.Millisecond) // reading the prompt
	if !body.Stream {
		pause(time.Duration(c.output) * agentTokenTime)
		p.charge(c.tenant, rates.output*float64(c.output))
		fmt.Fprintf(w, `{"model":%q,%s}`, body.Model, usage(c.output))
		return
	}

	w.Header().Set("Content-Type", "text/event-stream")
	send := func(format string, args ...any) {
		fmt.Fprintf(w, "data: "+format+"\n\n", args...)
		w.(http.Flusher).Flush()
	}
	delta := `{"choices":[{"delta":{"content":%q}}]}`
	if claude {
		delta = `{"type":"content_block_delta","delta":{"type":"text_delta","text":%q}}`
		send(`{"type":"message_start","message":{"model":%q,%s}}`, body.Model, usage(1))
	}
	random := rand.New(rand.NewPCG(uint64(c.fresh), uint64(c.output)))
	for left := c.output; left > 0; left -= tokensPerEvent {
		n := min(left, tokensPerEvent)
		select {
		case <-req.Context().Done():
			p.count("stopped "+body.Model, 1)
			return
		case <-time.After(time.Duration(n) * agentTokenTime):
		}
		p.charge(c.tenant, rates.output*float64(n))
		send(delta, strings.Repeat("a", 3*n+random.IntN(2*n+1)))
	}
	switch {
	case claude:
		send(`{"type":"message_delta","delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":%d}}`, c.output)
	case body.Options.Usage:
		send(`{"choices":[],%s}`, usage(c.output))
	}
}
