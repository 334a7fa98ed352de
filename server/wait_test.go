package server

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func TestReportsReachTheStore(t *testing.T) {
	store := answering(&admission.ReportResult{})
	h := start(t, store)
	in := &admitv1.ReportDemandRequest{Pool: "p", Tenant: "t", Category: "c", Backlog: 7, Ttl: durationpb.New(time.Second)}
	if _, err := h.ReportDemand(soon(t), in); err != nil {
		t.Fatal(err)
	}
	want := admission.ReportDemand{Pool: "p", Tenant: "t", Category: "c", Backlog: 7, TTL: time.Second}
	if got := store.seen[0].Op.(*admission.ReportDemand); *got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
	store.answer = func(raftstore.Request) raftstore.Answer {
		return raftstore.Answer{Result: &admission.ReportResult{Err: &admission.Error{Reason: admission.UnknownCategory, Field: "category"}}}
	}
	_, err := h.ReportDemand(soon(t), in)
	if got := tell(t, err); got.reason != "UNKNOWN_CATEGORY" || got.fields != "category" {
		t.Errorf("got %+v", got)
	}
}

// What waited is measured apart, and what changed nothing is no decision.
func TestWaitsAndDryRunsInTheMetrics(t *testing.T) {
	m := newMetrics(newTrafficCounter(newFakeStore()))
	granted := admission.Decision{Permit: admission.Permit{Lane: "l"}}
	let := admission.Decision{Permit: admission.Permit{Lane: "l"}, WouldShed: &admission.Shed{Reason: admission.PoolCap}}
	m.start().acquired(raftstore.Answer{Waited: time.Second}, "p", granted)
	m.start().acquired(raftstore.Answer{DryRun: true}, "p", granted)
	m.start().acquired(raftstore.Answer{}, "p", let)
	got := countsOf(t, m)
	want := map[string]float64{
		"admit_decisions_total granted":     1,
		"admit_wait_seconds granted":        1,
		"admit_decisions_total would_shed":  1,
		"admit_decision_seconds would_shed": 1,
	}
	for name, n := range want {
		if got[name] != n {
			t.Errorf("%s is %v, want %v", name, got[name], n)
		}
	}
	if len(got) != len(want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
