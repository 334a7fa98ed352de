package main

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/admitd/admit/bench/system"
)

//go:embed proxy.yaml
var proxyConfig string

// proxyFeature is a request whose body is format with enough copies of item. OWNED is the ID of one of the tenant's responses.
type proxyFeature struct{ title, path, format, item string }

const (
	sentence = `Summarize the customer's last message, and list the \"open\" orders that it refers to.\n`
	turn     = `{"role": "user", "content": "` + sentence + sentence + `"}, `
	chat     = `{"model": "chat", "max_tokens": 100, "messages": [%s{"role": "user", "content": "Go on."}]`
	withPart = `{"model": "chat", "max_tokens": 100, "messages": [{"role": "user", "content": [`
	chatPath = "/v1/chat/completions"
)

var proxyFeatures = []proxyFeature{
	{"generic route", "/generic" + chatPath, chat + `}`, turn},
	{"chat", "/openai" + chatPath, chat + `}`, turn},
	{"budget", "/budget" + chatPath, chat + `}`, turn},
	{"stream", "/openai" + chatPath, chat + `, "stream": true}`, turn},
	{"several targets", "/routed" + chatPath, chat + `}`, turn},
	{"stored response", "/openai/v1/responses", `{"model": "chat", "previous_response_id": "OWNED", "input": [%s{"role": "user", "content": "Go on."}]}`, turn},
	{"batch file", "/openai/v1/files", "%s", `{"custom_id": "a", "method": "POST", "url": "` + chatPath + `", "body": ` + fmt.Sprintf(chat, turn) + "}}\n"},
	{"image", "/budget" + chatPath, withPart + `{"type": "image_url", "image_url": {"url": "data:image/png;base64,%s"}}]}]}`, "QUJD"},
	{"document", "/budget" + chatPath, withPart + `{"type": "file", "file": {"file_data": "data:application/pdf;base64,%s"}}]}]}`, "QUJD"},
}

// proxyOperations have requests of 2 to 20 KB and of 0.2 to 2 MB at the default sizes. Their number is the same from a size of 5,000.
func proxyOperations() (all []operation) {
	servers := func(r *rig) []int { return r.proxy.IDs() }
	for _, f := range proxyFeatures {
		all = append(all,
			operation{"proxy: " + f.title + ", short", func(ctx context.Context, r *rig) (*exec.Cmd, error) {
				return f.command(ctx, r, r.size/25, min(r.size/25, 200))
			}, servers},
			operation{"proxy: " + f.title + ", long", func(ctx context.Context, r *rig) (*exec.Cmd, error) {
				return f.command(ctx, r, r.size*4, min(r.size/100, 20))
			}, servers})
	}
	return all
}

func (f proxyFeature) command(ctx context.Context, r *rig, size, times int) (*exec.Cmd, error) {
	curl := func(path string, args ...string) *exec.Cmd {
		return exec.CommandContext(ctx, "curl", append(args, "--fail", "--fail-early", "--silent", "--show-error",
			"--header", "X-Tenant: acme", "http://"+r.proxyAddr+path)...)
	}
	var owned struct{ ID string }
	created, err := curl("/openai/v1/responses", "--json", `{"model": "chat", "input": "Hello."}`).CombinedOutput()
	if err := errors.Join(err, json.Unmarshal(created, &owned)); err != nil {
		return nil, fmt.Errorf("store a response: %w: %s", err, created)
	}
	body := fmt.Sprintf(strings.Replace(f.format, "OWNED", owned.ID, 1), strings.Repeat(f.item, 1+size/len(f.item)))
	file := filepath.Join(r.dir, "request")
	args := []string{"--json", "@" + file}
	if strings.HasSuffix(f.path, "/files") {
		args = []string{"--form", "purpose=batch", "--form", "file=@" + file}
	}
	return curl(fmt.Sprintf("%s#[1-%d]", f.path, times), args...), os.WriteFile(file, []byte(body), 0o644)
}

// startProxy runs admitd proxy with an embedded node of its own, whose CPU time is then only that of the proxy's calls.
func (r *rig) startProxy(ctx context.Context, providerURL string) error {
	addrs, err := system.FreeAddrs(4)
	config := strings.ReplaceAll(proxyConfig, "MOCK", providerURL)
	if err := errors.Join(err, os.WriteFile(filepath.Join(r.dir, "proxy.yaml"), []byte(config), 0o644)); err != nil {
		return err
	}
	cmd := exec.Command(filepath.Join(r.bin, "admitd"), "proxy", "--config", "proxy.yaml", "--policy-file", "policy.yaml", "--data", "proxy",
		"--listen", addrs[0], "--metrics-addr", addrs[1], "--grpc-addr", addrs[2], "--http-addr", addrs[3])
	cmd.Dir = r.dir
	p, err := system.StartProcess(filepath.Join(r.dir, "proxy.log"), cmd)
	if err != nil {
		return err
	}
	r.proxy, r.proxyAddr = system.Processes{p}, addrs[0]
	return p.Await(ctx, func(ctx context.Context) error {
		_, err := system.Get(ctx, "http://"+addrs[1]+"/readyz")
		return err
	})
}

// provider is a mock of OpenAI. The proxy reads all of a stream or a stored response, so those are about as long as their requests.
func provider(w http.ResponseWriter, r *http.Request) {
	const usage = `"usage": {"prompt_tokens": 1000, "completion_tokens": 10}`
	body, _ := io.ReadAll(r.Body) // the caller notices a broken connection
	w.Header().Set("Content-Type", "application/json")
	switch {
	case strings.HasSuffix(r.URL.Path, "/files"):
		fmt.Fprint(w, `{"id": "file-1", "object": "file"}`)
	case strings.HasSuffix(r.URL.Path, "/responses"):
		fmt.Fprintf(w, `{"id": "resp_1", "object": "response", "status": "completed", "output": [{"type": "message", "content": [{"type": "output_text", "text": "%s"}]}], `+
			`"usage": {"input_tokens": 1000, "output_tokens": 10}}`, strings.Repeat(sentence, len(body)/len(sentence)))
	case bytes.Contains(body, []byte(`"stream": true`)):
		const chunk = `data: {"id": "chatcmpl-1", "object": "chat.completion.chunk", "created": 1800000000, "model": "chat", ` +
			`"choices": [{"index": 0, "delta": {"content": "word "}, "finish_reason": null}]}` + "\n\n"
		w.Header().Set("Content-Type", "text/event-stream")
		fmt.Fprint(w, strings.Repeat(chunk, len(body)/len(chunk)), `data: {"choices": [], `+usage+"}\n\ndata: [DONE]\n\n")
	default:
		fmt.Fprint(w, `{"id": "chatcmpl-1", "model": "chat", "choices": [{"message": {"content": "Done."}, "finish_reason": "stop"}], `+usage+`}`)
	}
}
