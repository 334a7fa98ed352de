//go:build linux

package agents

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

const agentsAtOnce = 6

// gathering forwards to a provider, but holds the calls until agentsAtOnce sessions have each made one.
func gathering(t *testing.T, provider string) string {
	target, err := url.Parse(provider)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	var sessions sync.Map
	arrived, gathered := make(chan struct{}, agentsAtOnce), make(chan struct{})
	open := sync.OnceFunc(func() { close(gathered) })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			if _, seen := sessions.LoadOrStore(req.Header.Get("Session-Id")+req.Header.Get("X-Claude-Code-Session-Id"), true); !seen {
				arrived <- struct{}{}
			}
			if len(arrived) == agentsAtOnce {
				open()
			}
			select {
			case <-gathered:
			case <-t.Context().Done():
			}
		}
		forward.ServeHTTP(w, req)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestATeamsAgentsRunAtOnce(t *testing.T) {
	mark.Nightly(t, "starts twelve agents")
	requireIsolation(t)
	openai := httptest.NewServer(&provider{})
	t.Cleanup(openai.Close)
	for agent, c := range map[string]struct{ provider, command string }{
		"Codex":       {openai.URL, firstTurn},
		"Claude Code": {startToolProvider(t), "claude -p 'What does the note say?' --allowedTools 'Bash(printenv NOTE)'"},
	} {
		t.Run(agent, func(t *testing.T) {
			operator := startProxy(t, gathering(t, c.provider))
			// A tenth of the page's budget fits six calls only if the proxy knows them to be text.
			operator.run(t, "admitctl --token-file data/admin.token tenant update agents payments --bucket budget:money=50.00")
			var agents sync.WaitGroup
			for range agentsAtOnce {
				developer := operator.developer(t, "payments")
				developer.follow(t, agent)
				agents.Go(func() {
					if out, err := developer.try(t, "NOTE=hello "+c.command); err != nil {
						t.Errorf("%v:\n%s", err, out)
					}
				})
			}
			agents.Wait()
		})
	}
}
