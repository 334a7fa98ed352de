//go:build linux

package agents

import (
	"cmp"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func TestSDKsConverseAboutAFile(t *testing.T) {
	python := harness.FindPython(t)
	requireIsolation(t)
	server := httptest.NewServer(newFileProvider())
	t.Cleanup(server.Close)
	for _, provider := range []string{"openai", "anthropic", "gemini"} {
		t.Run(provider, func(t *testing.T) {
			m := newOperator(t, "proxy.md", server.URL)
			_, section, _ := strings.Cut(m.page, "\n## Images, speech and files\n")
			m.write(t, "proxy.yaml", fenced.FindStringSubmatch(section)[2])
			m.write(t, "account.key", "account-1\n")
			m.run(t, proxyCommand.ReplaceAllString(`admitctl policy init openai --rpm 1000 --tpm 1000000 > policy.yaml
admitd proxy --config proxy.yaml --provider-key-file account.key --policy-file policy.yaml --pool openai --tenant-header X-Tenant \
  --provider `+provider+" --target "+server.URL, inBackground))
			m.run(t, fmt.Sprintf("%q %q http://127.0.0.1:7425 %s", python, filepath.Join(harness.Root(t), "e2e/python/llm_files.py"), provider))
		})
	}
}

// fileProvider mocks the files of OpenAI, Anthropic and Gemini. A model responds with the text of the file or the
// thread that the request names. An ID that still has a tag is not found.
type fileProvider struct{ texts sync.Map }

var namedObject = regexp.MustCompile(`[a-z0-9]{26}[\w-]*`)

func (p *fileProvider) store(text string) (id string) {
	id = "obj" + strings.ToLower(rand.Text())
	p.texts.Store(id, text)
	return id
}

func newFileProvider() http.Handler {
	p, mux := &fileProvider{}, http.NewServeMux()
	mux.HandleFunc("POST /v1/files", p.upload)
	mux.HandleFunc("POST /upload/v1/files", p.uploadResumable)
	mux.HandleFunc("/", p.use)
	return mux
}

func (p *fileProvider) upload(w http.ResponseWriter, req *http.Request) {
	file, _, err := req.FormFile("file")
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	text, _ := io.ReadAll(file)
	reply(w, toolRequest{}, object{"id": p.store(string(text))})
}

func (p *fileProvider) uploadResumable(w http.ResponseWriter, req *http.Request) {
	name := req.URL.Query().Get("upload_id")
	if name == "" {
		var start struct{ File struct{ Name string } }
		_ = json.NewDecoder(req.Body).Decode(&start)
		name = cmp.Or(start.File.Name, "files/"+p.store(""))
		w.Header().Set("X-Goog-Upload-Url", "http://"+req.Host+req.URL.Path+"?upload_id="+name) // not the proxy's address
		return
	}
	text, _ := io.ReadAll(req.Body)
	p.texts.Store(strings.TrimPrefix(name, "files/"), string(text))
	w.Header().Set("X-Goog-Upload-Status", "final")
	reply(w, toolRequest{}, object{"file": object{"name": name, "mimeType": "text/plain", "uri": "https://generativelanguage.googleapis.com/v1beta/" + name}})
}

func (p *fileProvider) use(w http.ResponseWriter, req *http.Request) {
	body, _ := io.ReadAll(req.Body)
	text, found := p.texts.Load(namedObject.FindString(req.URL.Path + string(body)))
	if !found {
		http.NotFound(w, req)
		return
	}
	response := object{
		"id": p.store(text.(string)), "role": "assistant", "usage": object{"input_tokens": 100, "output_tokens": 10},
		"content":    []object{{"type": "text", "text": text}},
		"output":     []object{{"type": "message", "content": []object{{"type": "output_text", "text": text}}}},
		"candidates": []object{{"content": object{"parts": []object{{"text": text}}}, "finishReason": "STOP"}},
	}
	stream := toolRequest{Stream: strings.Contains(string(body), `"stream":true`)}
	reply(w, stream, response, object{"type": "message_start", "message": response}, object{"type": "message_stop"})
}
