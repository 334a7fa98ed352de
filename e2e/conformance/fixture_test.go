package conformance

import (
	"context"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// fixture is one SDK in one case, and a view of its pool from the cluster's side.
type fixture struct {
	*driver
	pool  string
	addr  string
	admin *client.Client
	proxy *proxy
	// injectFault applies the deployment's fault once every SDK has called it.
	injectFault func()
}

func scheduleNow(key string) command { return command{Op: "schedule", ID: key, At: time.Now().Unix()} }

func (f *fixture) schedule(keys ...string) {
	f.t.Helper()
	for _, key := range keys {
		f.do(scheduleNow(key), key+" ok")
	}
}

func (f *fixture) stopWorker() {
	f.t.Helper()
	f.do(command{Op: "stop"}, "stopping", "worker ok")
}

// entry returns a due entry, or nil if there is none.
func (f *fixture) entry(key string) *admitv1.Entry {
	f.t.Helper()
	var resp *admitv1.GetEntryResponse
	err := f.admin.Retry(f.t.Context(), 0, func(ctx context.Context) (err error) {
		resp, err = f.admin.DueWork().GetEntry(ctx, &admitv1.GetEntryRequest{Pool: f.pool, Tenant: "acme", Key: key})
		return err
	})
	if status.Code(err) != codes.NotFound {
		check(f.t, err)
	}
	return resp.GetEntry()
}

// expectEntry waits for an entry to be "gone", or to have a state and the outcomes of
// the attempts that it has used, such as "QUEUED FAILED".
func (f *fixture) expectEntry(key, want string) {
	f.t.Helper()
	f.eventually("entry "+key, want, func() string {
		e := f.entry(key)
		if e == nil {
			return "gone"
		}
		got := strings.TrimPrefix(e.GetState().String(), "ENTRY_STATE_")
		for _, a := range e.GetHistory() {
			if o := strings.TrimPrefix(a.GetOutcome().String(), "OUTCOME_"); o != "THROTTLED" && o != "NOT_STARTED" {
				got += " " + o
			}
		}
		return got
	})
}

// expectDecision waits until a request with this dedupe key would be "granted", or
// denied for the given reason.
func (f *fixture) expectDecision(key, want string) {
	f.t.Helper()
	f.eventually("decision for "+key, want, func() string {
		d, err := f.admin.DryRun(f.t.Context(), client.Work{Pool: f.pool, Tenant: "acme", DedupeKey: key})
		check(f.t, err)
		if d.Shed == nil {
			return "granted"
		}
		return strings.TrimPrefix(d.Shed.GetReason().String(), "REASON_")
	})
}

func (f *fixture) eventually(what, want string, get func() string) {
	f.t.Helper()
	if !harness.Eventually(hangLimit, func() bool { return get() == want }) {
		f.t.Fatalf("%s: got %s, want %s", what, get(), want)
	}
}

func (f *fixture) awaitCall(method string) {
	f.t.Helper()
	harness.WaitFor(f.t, hangLimit, method, func() bool {
		_, seen := f.proxy.seen.LoadAndDelete(method)
		return seen
	})
}
