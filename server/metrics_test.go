package server

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
)

// What waited is measured apart, and what changed nothing is no decision.
func TestWaitsAndDryRunsInTheMetrics(t *testing.T) {
	m := newMetrics(newTrafficCounter(apitest.NewStore()))
	granted := admission.Decision{Permit: admission.Permit{Lane: "l"}}
	let := admission.Decision{Permit: admission.Permit{Lane: "l"}, WouldShed: &admission.Shed{Reason: admission.PoolCap}}
	m.start().acquired(raftstore.Answer{Waited: time.Second}, "p", granted)
	m.start().acquired(raftstore.Answer{DryRun: true}, "p", granted)
	m.start().acquired(raftstore.Answer{}, "p", let)
	got := countsOf(t, m)
	want := map[string]float64{
		"admit_corrections_lost_total ":     0,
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

// countsOf returns what each counter and histogram counted, by name and decision.
func countsOf(t *testing.T, m *metrics) map[string]float64 {
	t.Helper()
	reg := prometheus.NewRegistry()
	if err := register(reg, m.collectors()...); err != nil {
		t.Fatal(err)
	}
	counts := map[string]float64{}
	for _, f := range apitest.Gather(t, reg) {
		for _, series := range f.GetMetric() {
			decision := ""
			for _, l := range series.GetLabel() {
				if l.GetName() == "decision" {
					decision = l.GetValue()
				}
			}
			counts[f.GetName()+" "+decision] += series.GetCounter().GetValue() + float64(series.GetHistogram().GetSampleCount())
		}
	}
	return counts
}
