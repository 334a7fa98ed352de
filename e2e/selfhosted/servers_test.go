package selfhosted

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// slots is how many calls each server runs at once.
const slots = 2

// serverKey is the key that the proxy sends to every server.
var serverKey = "sk-" + rand.Text()

// server is a model server that calls its model by its own name.
type server struct {
	name, url string
	kill      func()
}

// installed returns the path of a file that `.ci/nightly self-hosted` installs.
func installed(t testing.TB, env string) string {
	t.Helper()
	return mark.Prepared(t, env, "self-hosted", "real model servers need an idle machine, and minutes to install")
}

func startLlama(t testing.TB, name string) server {
	return startServer(t, name, "/health", exec.Command("llama-server", "--model", installed(t, "ADMIT_MODEL"),
		"--alias", name, "--parallel", strconv.Itoa(slots), "--ctx-size", "1024", "--threads", "1", "--threads-http", "128"))
}

func startServer(t testing.TB, name, health string, cmd *exec.Cmd) server {
	addr := harness.FreeAddr(t)
	host, port, _ := net.SplitHostPort(addr)
	cmd.Args = append(cmd.Args, "--host", host, "--port", port)
	p := harness.StartProcess(t, filepath.Join(harness.Folder(t), name+".log"), cmd)
	harness.WaitFor(t, 3*time.Minute, name+" to start", func() bool { return get("http://"+addr+health) != "" || !p.Running() })
	if !p.Running() {
		t.Fatalf("%s has exited; see its log", name)
	}
	return server{name, "http://" + addr, p.Kill}
}

// mock writes 100 tokens a second in each slot. It refuses further calls, or sends their headers and queues them.
type mock struct {
	server
	refuses bool
	running chan struct{}

	mu          sync.Mutex
	calls, most int
}

func startMock(t testing.TB, name string, refuses bool) *mock {
	m := &mock{refuses: refuses, running: make(chan struct{}, slots)}
	s := httptest.NewServer(m)
	t.Cleanup(s.Close)
	m.server = server{name, s.URL, func() { s.Config.Close() }}
	return m
}

func (m *mock) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	var body struct {
		Tokens int `json:"max_tokens"`
	}
	defer m.count(-1)
	if m.count(1) > slots && m.refuses || json.NewDecoder(req.Body).Decode(&body) != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/event-stream")
	w.(http.Flusher).Flush()
	m.running <- struct{}{}
	for range body.Tokens {
		fmt.Fprintf(w, "data: {\"model\":%q,\"choices\":[{\"delta\":{\"content\":\"word\"}}]}\n\n", m.name)
		w.(http.Flusher).Flush()
		time.Sleep(10 * time.Millisecond)
	}
	<-m.running
	fmt.Fprint(w, "data: [DONE]\n\n")
}

func (m *mock) count(n int) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls += n
	m.most = max(m.most, m.calls)
	return m.calls
}

func (m *mock) mostCalls() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.most
}

func (m *mock) wasFull() bool { return m.mostCalls() >= slots }

// takePeak returns the most calls at once since it was last called.
func (m *mock) takePeak() (most int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	most, m.most = m.most, m.calls
	return most
}
