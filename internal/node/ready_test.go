package node

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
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
