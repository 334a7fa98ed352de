package harness

import (
	"net/http"
	"testing"

	"github.com/admitd/admit/e2e/judge"
)

// Tests that expect no 429 rely on nginx enforcing its limit and logging each refusal.
func TestNGINXLogsRefusals(t *testing.T) {
	n := StartNGINX(t, Folder(t), 1, 2)
	WaitFor(t, hangLimit, "a 429", func() bool {
		resp, err := http.Get("http://" + n.Addr + "/send")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		return resp.StatusCode == http.StatusTooManyRequests
	})
	n.Stop()
	if got := judge.TallySends(n.Requests(), nil).Refused; got != 1 {
		t.Errorf("the access log has %d refusals, want 1", got)
	}
}
