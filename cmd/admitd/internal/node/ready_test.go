package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

func TestProbesWaitForALeadershipTransfer(t *testing.T) {
	t.Parallel()
	nodes := newTrio(t).start(t)
	probes := map[string]func(*Node, http.ResponseWriter, *http.Request){"/readyz": (*Node).readyz, "/healthcheck": (*Node).healthcheck}
	for path, probe := range probes {
		transferred := make(chan struct{}, len(nodes))
		go func() {
			for _, n := range nodes {
				n.store.HandOver(t.Context())
				transferred <- struct{}{}
			}
		}()
		for len(transferred) < len(nodes) {
			for _, n := range nodes {
				began, resp := time.Now(), httptest.NewRecorder()
				probe(n, resp, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path, nil))
				// On a busy machine, a transfer can outlast the wait.
				if took := time.Since(began); resp.Code != http.StatusOK && took < leaderWait {
					t.Errorf("%s returned %d %q after only %s", path, resp.Code, resp.Body, took)
				}
			}
			time.Sleep(100 * time.Microsecond)
		}
	}
}

// A member cannot raise its data alone, so an operator needs to hear more than "starting".
func TestReadyzNamesTheLevelOfOldData(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	for _, n := range c.start(t) {
		n.Stop()
	}
	cfg, old := c.cfgs[0], admission.FloorLevel()-1
	identity := filepath.Join(cfg.Data, "node.json")
	data, err := os.ReadFile(identity)
	if err != nil {
		t.Fatal(err)
	}
	write(t, identity, regexp.MustCompile(`"version":\d+`).ReplaceAllString(string(data), fmt.Sprintf(`"version":%d`, old)))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	resp := httptest.NewRecorder()
	probeOnce := func(n *Node) {
		OnRunning(func() {
			n.readyz(resp, httptest.NewRequestWithContext(ctx, http.MethodGet, "/readyz", nil))
			cancel()
		})(n)
	}
	if _, err := Start(ctx, cfg, slog.New(c.log), probeOnce); !errors.Is(err, context.Canceled) {
		t.Fatalf("start: %v", err)
	}
	if body := resp.Body.String(); resp.Code != http.StatusServiceUnavailable ||
		!strings.Contains(body, fmt.Sprintf("at feature level %d", old)) || !strings.Contains(body, "admitctl cluster upgrade") {
		t.Errorf("/readyz returned %d %q", resp.Code, body)
	}
}
