package selfhosted

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

// anthropicStream is a whole response in Anthropic's format.
var anthropicStream = []string{
	`{"type":"message_start","message":{"id":"m","type":"message","role":"assistant","model":"claude","content":[],"usage":{"input_tokens":70,"output_tokens":1}}}`,
	`{"type":"content_block_start","index":0,"content_block":{"type":"text","text":""}}`,
	`{"type":"content_block_delta","index":0,"delta":{"type":"text_delta","text":"Once"}}`,
	`{"type":"content_block_stop","index":0}`,
	`{"type":"message_delta","delta":{"stop_reason":"end_turn"},"usage":{"output_tokens":30}}`,
	`{"type":"message_stop"}`,
}

// The guide's LiteLLM configuration lets callers in OpenAI's format reach a provider in Anthropic's.
func TestInFrontOfLiteLLM(t *testing.T) {
	var calls, refuseWith atomic.Int64
	var stalls, cancelled atomic.Bool
	anthropic := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		calls.Add(1)
		io.Copy(io.Discard, req.Body)
		if status := refuseWith.Swap(0); status != 0 {
			http.Error(w, `{"type":"error","error":{"type":"api_error","message":"no"}}`, int(status))
			return
		}
		w.Header().Set("Content-Type", "text/event-stream")
		for i, event := range anthropicStream {
			fmt.Fprintf(w, "data: %s\n\n", event)
			if w.(http.Flusher).Flush(); i == 2 && stalls.Load() {
				<-req.Context().Done()
				cancelled.Store(true)
			}
		}
	}))
	t.Cleanup(anthropic.Close)
	p := startProxy(t, []server{startLiteLLM(t, anthropic.URL)}, 0)
	reports := func(line string) {
		t.Helper()
		harness.WaitFor(t, time.Minute, line, func() bool { return strings.Contains(get(p.metrics), line+"\n") })
	}

	refuseWith.Store(http.StatusTooManyRequests)
	if c := stream(t.Context(), p.url, "a", 100); c.err != nil || c.wait == 0 || calls.Load() != 2 {
		t.Fatalf("after a 429: %v, in %d calls", c.err, calls.Load())
	}
	reports(`admit_proxy_throttled_total{route="/"} 1`)
	reports(`admit_proxy_tokens_total{kind="input",route="/"} 70`)
	reports(`admit_proxy_tokens_total{kind="output",route="/"} 30`)

	calls.Store(0)
	refuseWith.Store(http.StatusInternalServerError)
	if c := stream(t.Context(), p.url, "a", 100); !strings.Contains(fmt.Sprint(c.err), "status 500") || calls.Load() != 1 {
		t.Errorf("after a 500: %v, in %d calls", c.err, calls.Load())
	}

	calls.Store(0)
	refuseWith.Store(529) // overloaded
	if c := stream(t.Context(), p.url, "a", 100); c.err != nil || calls.Load() != 2 {
		t.Errorf("after a 529: %v, in %d calls", c.err, calls.Load())
	}

	stalls.Store(true)
	resp, err := post(t.Context(), p.url+"/v1/chat/completions", "a", chat(100))
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()
	harness.WaitFor(t, time.Minute, "the provider's call to be cancelled", cancelled.Load)
	reports(`admit_proxy_running{route="/"} 0`)
}

func startLiteLLM(t *testing.T, anthropic string) server {
	program, dir := installed(t, "ADMIT_LITELLM"), harness.Folder(t)
	page, err := os.ReadFile(filepath.Join(harness.Root(t), "docs/guides/routing.md"))
	if err != nil {
		t.Fatal(err)
	}
	config := regexp.MustCompile("# litellm.yaml\n[^`]*").FindString(string(page))
	config = strings.Replace(config, "api_key:", fmt.Sprintf("api_base: %q, api_key:", anthropic), 1) + "general_settings: {disable_model_info_refresh: true}"
	cmd := exec.Command(program, "--config", write(t, dir, "litellm.yaml", config))
	// It uses its bundled files, and contacts nothing but the mock.
	cmd.Dir, cmd.Env = dir, []string{"HOME=" + dir, "ANTHROPIC_API_KEY=mock", "LITELLM_MODE=PRODUCTION", "LITELLM_TELEMETRY_DISABLED=true", "HF_HUB_OFFLINE=1"}
	cmd.Env = append(cmd.Env, "LITELLM_MASTER_KEY="+serverKey)
	for _, file := range []string{"MODEL_COST_MAP", "ANTHROPIC_BETA_HEADERS", "AUTOROUTER_PRESETS", "BLOG_POSTS", "POLICY_TEMPLATES"} {
		cmd.Env = append(cmd.Env, "LITELLM_LOCAL_"+file+"=True")
	}
	return startServer(t, "litellm", "/health/liveliness", cmd)
}
