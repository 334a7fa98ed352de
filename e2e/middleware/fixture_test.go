package middleware

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// settle is how long a case waits for something that must not happen, such as an early release.
const settle = 200 * time.Millisecond

// policyHeader lists the tenant's own buckets, whatever the response.
const policyHeader = `"requests";q=20;w=144000, "credit";q=5000`

// fixture is one case on one adapter. The case's name is its tenant.
type fixture struct {
	*servers
	t      *testing.T
	tenant string
	holds  int
}

func (f *fixture) get(path string) response { return f.fetch(request{path: path, tenant: f.tenant}) }

// expect checks the status of a response that admit decided, and the requests that the tenant has left.
func (f *fixture) expect(r response, status, remaining int) {
	f.t.Helper()
	if r.status != status || !r.decided() || r.header.Get("RateLimit-Policy") != policyHeader ||
		r.header.Get("RateLimit-Limit") != strconv.Itoa(limit) || r.header.Get("RateLimit-Remaining") != strconv.Itoa(remaining) {
		f.t.Errorf("got %v; want %d with RateLimit headers and %d of %d left", r, status, remaining, limit)
	}
}

// held is a request whose handler holds.
type held struct {
	*caller
	file string
}

// start sends a request of the case's tenant to a route that holds.
func (f *fixture) start(r request) held {
	f.holds++
	r.tenant, r.hold = f.tenant, fmt.Sprint(f.tenant, "-", f.holds)
	h := held{f.send(r), filepath.Join(f.holdDir, r.hold)}
	f.t.Cleanup(func() {
		h.leave()
		h.finish()
	})
	return h
}

// hold is start, and waits until the handler runs.
func (f *fixture) hold(path string) held {
	f.t.Helper()
	h := f.start(request{path: path})
	harness.WaitFor(f.t, hangLimit, "the handler of "+path, h.running)
	return h
}

func (h held) running() bool {
	_, err := os.Stat(h.file)
	return err == nil
}

func (h held) finish() { _ = os.Remove(h.file) } // it may have finished, or never run

// expectSlotTaken checks that the tenant's only slot stays taken.
func (f *fixture) expectSlotTaken() {
	f.t.Helper()
	time.Sleep(settle)
	if r := f.get("/ok"); r.status != http.StatusTooManyRequests {
		f.t.Errorf("got %v; want 429, because the tenant's slot is taken", r)
	}
}

func (f *fixture) awaitSlotFree() {
	f.t.Helper()
	harness.WaitFor(f.t, hangLimit, "the release of the slot of "+f.tenant, func() bool {
		resp, err := f.admin.Status().GetTenant(f.t.Context(), &admitv1.GetTenantRequest{Pool: "api", Tenant: f.tenant})
		return err == nil && resp.GetTenant().GetActive() == 0
	})
}

func (f *fixture) awaitWaiter() {
	f.t.Helper()
	harness.WaitFor(f.t, hangLimit, "a waiting request of "+f.tenant, func() bool {
		resp, err := f.admin.Status().Explain(f.t.Context(), &admitv1.ExplainRequest{Pool: "api", Tenant: f.tenant})
		return err == nil && resp.GetExplanation().GetLine().GetOwn() > 0
	})
}

// anotherApp starts a second application server, which reaches the node at that address.
func (f *fixture) anotherApp(admitAddr string) *servers {
	s := new(*f.servers)
	s.addr = harness.FreeAddr(f.t)
	s.startApp(f.t, admitAddr, filepath.Join(harness.Folder(f.t), "app.log"))
	return s
}
