package e2e

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
)

const budgetDomain = "default/gateway/https"

// The budget refills one token in 86 s, and the second call leaves a debt of 200.
const budgetConfig = "domain: " + budgetDomain + `
descriptors:
- key: user
  rate_limit: {unit: day, requests_per_unit: 1000}
`

// TestEnvoyImportedTokenBudget has Envoy check a budget before each call and charge 600
// after the response, as AI gateways do.
func TestEnvoyImportedTokenBudget(t *testing.T) {
	t.Parallel()
	harness.FindEnvoy(t)
	dir := harness.Folder(t)
	node := harness.StartNode(t, filepath.Join(dir, "node"))
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	policy := node.Admitctl("policy", "import", "envoy-ratelimit", write("ratelimit.yaml", budgetConfig))
	node.Admitctl("policy", "apply", write("policy.yaml", policy))

	var served atomic.Int64
	up := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { served.Add(1) }))
	t.Cleanup(up.Close)
	envoy := harness.StartPatientEnvoy(t, filepath.Join(dir, "envoy"), budgetDomain, up.Listener.Addr().String(), node.Addr())
	tr := &edgeTrial{T: t, http: &http.Client{Timeout: time.Minute}}
	t.Cleanup(tr.http.CloseIdleConnections)

	for call := range 30 {
		before := tr.budgetLeft(node, "ann")
		status, header := tr.get(envoy.Shut, "/budget", "x-user", "ann")
		want := http.StatusTooManyRequests
		if call < 2 {
			want = http.StatusOK
		}
		if status != want || !strings.HasPrefix(header.Get("X-Ratelimit-Limit"), "1000, 1000;w=86400") {
			t.Fatalf("call %d: got %d with %v, want %d and a limit of 1000 a day", call+1, status, header, want)
		}
		for _, name := range []string{"Ratelimit", "Ratelimit-Policy", "Retry-After"} {
			if header.Get(name) != "" {
				t.Fatalf("call %d: got %s despite omit_headers: %v", call+1, name, header)
			}
		}
		if status == http.StatusOK {
			harness.WaitFor(t, time.Minute, "the charge after the response", func() bool { return tr.budgetLeft(node, "ann") < before })
		}
	}
	if served.Load() != 2 {
		t.Errorf("the upstream served %d of 30 calls, want 2", served.Load())
	}
	if status, _ := tr.get(envoy.Shut, "/budget", "x-user", "bob"); status != http.StatusOK {
		t.Errorf("another user got %d", status)
	}
}

// budgetLeft reads a user's remaining tokens without taking any.
func (tr *edgeTrial) budgetLeft(node *harness.Node, user string) int {
	body := `{"domain": "` + budgetDomain + `", "descriptors": [{"entries": [{"key": "user", "value": "` + user + `"}], "hitsAddend": 0}]}`
	req, _ := http.NewRequest(http.MethodPost, "http://"+node.HTTPAddr()+"/json", strings.NewReader(body))
	req.Header.Set("Authorization", "Bearer "+node.AdminToken())
	resp, err := tr.http.Do(req)
	if err != nil {
		tr.Fatal(err)
	}
	defer resp.Body.Close()
	var answer struct {
		Statuses []struct{ LimitRemaining int }
	}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || len(answer.Statuses) != 1 {
		tr.Fatalf("POST /json: %s, %+v, %v", resp.Status, answer, err)
	}
	return answer.Statuses[0].LimitRemaining
}
