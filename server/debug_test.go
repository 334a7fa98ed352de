package server

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
)

// It is the leader that logs, whoever is asked, and it stops with its lead.
func TestTheLeaderIsDebugged(t *testing.T) {
	p := startPair(t, inPlain)
	if _, err := p.Status.DebugPool(apitest.Soon(t), apitest.DebugOf("email", time.Minute)); err != nil {
		t.Fatal(err)
	}
	if _, err := p.Acquire(apitest.Soon(t), apitest.OTP("acme")); err != nil {
		t.Fatal(err)
	}
	if there, here := p.leader.Log.With("msg=decided"), p.Log.With("msg=decided"); len(there) != 1 || len(here) != 0 {
		t.Errorf("the leader logs %v, the other %v", there, here)
	}
	p.lead.SetLeader(raftstore.Leader{NodeID: "n2"})
	apitest.Until(t, "the leader says that it stops", func() bool { return len(p.leader.Log.With("decision logging stopped", "does not lead")) == 1 })
	if p.leader.server.router.debug.pools.Load() != nil {
		t.Error("it goes on")
	}
}

// debugging runs a test of a debugger on virtual time.
func debugging(t *testing.T, test func(t *testing.T, d *debugger, decide func(pool string, n int), log *apitest.LogBuffer)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		log := &apitest.LogBuffer{}
		d := &debugger{log: slog.New(slog.NewTextHandler(log, nil))}
		decide := func(pool string, n int) {
			op := &admission.ReportDemand{Pool: pool, Tenant: "acme"}
			for range n {
				d.decided(t.Context(), []raftstore.Request{{Op: op}}, []raftstore.Answer{{Result: &admission.ReportResult{}}}, nil)
			}
		}
		test(t, d, decide, log)
		d.close()
	})
}

func TestDebuggingIsBounded(t *testing.T) {
	debugging(t, func(t *testing.T, d *debugger, decide func(string, int), log *apitest.LogBuffer) {
		for i := range maxDebugged {
			if err := d.watch(t.Context(), fmt.Sprintf("p%d", i), time.Minute); err != nil {
				t.Fatal(err)
			}
		}
		if err := d.watch(t.Context(), "one more", time.Minute); err == nil || !strings.Contains(err.Error(), "16 pools") {
			t.Errorf("got %v", err)
		}
		if err := d.watch(t.Context(), "p3", time.Minute); err != nil {
			t.Errorf("one that is logged already: %v", err)
		}
		decide("p1", 70)
		decide("p2", 90)
		if got := len(log.With("msg=decided")); got != maxDebugLines {
			t.Errorf("%d lines in a second", got)
		}
		time.Sleep(time.Second)
		decide("p1", 1)
		if got := log.With("left_out=60"); len(got) != 1 || len(log.With("msg=decided")) != maxDebugLines+1 {
			t.Errorf("got %v", log.With("left_out"))
		}
		decide("p1", maxDebugLines)
		d.endAll("enough")
		if len(log.With("left_out=1")) != 1 || len(log.With("logging stopped", "enough")) != maxDebugged {
			t.Errorf("got %v", log.With("left_out"))
		}
	})
}

func TestDebuggingEndsInTime(t *testing.T) {
	debugging(t, func(t *testing.T, d *debugger, decide func(string, int), log *apitest.LogBuffer) {
		for _, span := range []time.Duration{time.Minute, 2 * time.Minute} { // the second time anew
			if err := d.watch(t.Context(), "mail", span); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(2*time.Minute - 1)
		decide("mail", 1)
		time.Sleep(2 * time.Nanosecond)
		synctest.Wait()
		decide("mail", 1)
		if len(log.With("msg=decided")) != 1 || len(log.With("logging stopped", "its time is up")) != 1 || d.pools.Load() != nil {
			t.Errorf("got %v", log.Lines())
		}
		d.close()
		if err := d.watch(t.Context(), "mail", time.Minute); err == nil {
			t.Error("it begins though the node stops")
		}
	})
}

// Failures are told too, but not that another node is to decide.
func TestFailuresOfDebuggedPools(t *testing.T) {
	debugging(t, func(t *testing.T, d *debugger, _ func(string, int), log *apitest.LogBuffer) {
		if err := d.watch(t.Context(), "mail", time.Minute); err != nil {
			t.Fatal(err)
		}
		reqs := []raftstore.Request{{Op: &admission.Acquire{Pool: "mail", Tenant: "acme"}}, {Op: &admission.Acquire{Pool: "other"}}}
		for _, err := range []error{raftstore.ErrOutcomeUnknown, context.Canceled, &raftstore.NotLeaderError{}} {
			d.decided(t.Context(), reqs, nil, err)
		}
		if got := log.With("msg=decided", "error="); len(got) != 2 {
			t.Errorf("got %v", got)
		}
	})
}

// A call costs nothing more where no pool is logged.
func TestNoPoolIsDebuggedForNothing(t *testing.T) {
	d := &debugger{log: slog.New(slog.NewTextHandler(&bytes.Buffer{}, nil))}
	reqs := []raftstore.Request{{Op: &admission.Acquire{Pool: "mail", Tenant: "acme"}}}
	answers := []raftstore.Answer{{}}
	if n := testing.AllocsPerRun(100, func() { d.decided(t.Context(), reqs, answers, nil) }); n != 0 {
		t.Errorf("it allocates %v times", n)
	}
}
