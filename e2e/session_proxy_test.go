package e2e

import (
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// sumOf adds up the series of a metric.
func sumOf(t *testing.T, httpAddr, series string) (sum int) {
	t.Helper()
	resp, err := http.Get("http://" + httpAddr + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	text, _ := io.ReadAll(resp.Body)
	for _, m := range regexp.MustCompile(`(?m)^`+regexp.QuoteMeta(series)+`\S* (\S+)$`).FindAllSubmatch(text, -1) {
		n, _ := strconv.ParseFloat(string(m[1]), 64)
		sum += int(n)
	}
	return sum
}

// nginx ends a stream at 1 MB. A client without retries would show that as an error.
func TestDefaultSessionsThroughNGINX(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		locations   string
		calls       int
		wantSession bool
	}{
		"default limits":  {"", 200, true},
		"sessions denied": {"location /admit.v1.SessionService/ { return 403; }", 5, false},
	} {
		t.Run(name, func(t *testing.T) {
			dir := harness.Folder(t)
			node := harness.StartNode(t, dir)
			policy := &admitv1.Policy{Pools: []*admitv1.Pool{{Name: "open"}}}
			if _, err := node.Dial().Policy().ApplyPolicy(background, &admitv1.ApplyPolicyRequest{Policy: policy}); err != nil {
				t.Fatal(err)
			}
			api, err := client.Dial(harness.StartGRPCProxy(t, dir, node.Addr(), c.locations), client.WithRetryFor(0))
			if err != nil {
				t.Fatal(err)
			}
			defer api.Close()
			const callers = 50
			var running sync.WaitGroup
			for range callers {
				running.Go(func() {
					for range c.calls {
						if err := api.Take(background, client.Work{Pool: "open", Tenant: shop, WorkerID: strings.Repeat("w", 128)}); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			running.Wait()
			all, carried := callers*c.calls, sumOf(t, node.HTTPAddr(), "admit_session_calls_total")
			if decided := sumOf(t, node.HTTPAddr(), "admit_decisions_total"); decided != all || c.wantSession != (carried > all*3/4) {
				t.Errorf("%d calls got %d decisions, %d of them on a session", all, decided, carried)
			}
		})
	}
}
