package e2e

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func TestEmbeddedProxyReloadsPricesAndFreesSlotsAfterACrash(t *testing.T) {
	t.Parallel()
	target := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.(http.Flusher).Flush()
		<-req.Context().Done()
	}))
	t.Cleanup(target.Close)
	dir := harness.Folder(t)
	write := func(name, text string) string {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return filepath.Join(dir, name)
	}
	config := fmt.Sprintf("target: %s\nprovider: openai\npool: p\ntenant: a\nmax_wait: 0s\nrefuse_uncounted: true\n", target.URL)
	settings := []string{
		"--config", write("proxy.yaml", config), "--policy-file", write("policy.yaml", "pools: [{name: p, max_active: 1, permit_ttl: 1h}]"),
		"--data", filepath.Join(dir, "data"), "--grpc-addr", "127.0.0.1:0", "--http-addr", "127.0.0.1:0",
	}
	proxy, url := harness.StartProxy(t, filepath.Join(dir, "first.log"), settings...)
	reason := func() string {
		resp, err := http.Post(url+"/v1/videos", "", strings.NewReader(""))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { resp.Body.Close() })
		return resp.Header.Get("Admit-Reason")
	}
	write("proxy.yaml", config+"call_prices: {/v1/videos: 1}")
	proxy.Reload()
	harness.WaitFor(t, patience, "a priced call to take the slot", func() bool { return reason() == "POOL_CAP" })
	proxy.Kill()
	_, url = harness.StartProxy(t, filepath.Join(dir, "second.log"), settings...)
	if got := reason(); got != "" {
		t.Errorf("the first call after the crash got %s", got)
	}
}
