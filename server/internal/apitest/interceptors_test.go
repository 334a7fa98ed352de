package apitest

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// The cause wraps io.EOF, which the logging middleware would treat as success.
func TestCallLogKeys(t *testing.T) {
	store := NewStore()
	store.fail = fmt.Errorf("read the log: %w", io.EOF)
	h := start(t, store)
	if _, err := h.Acquire(Soon(t), acquire(nil)); err == nil {
		t.Fatal("the call succeeded")
	}
	line := h.Log.Lines()[0]
	keys := regexp.MustCompile(`[\w.]+=`).FindAllString(line, -1)
	slices.Sort(keys)
	const want = "deadline= duration= error= grpc_code= grpc_method= grpc_service= level= msg= peer_address= time="
	if strings.Join(keys, " ") != want {
		t.Errorf("logged %q, want the keys %s", line, want)
	}
}

func TestCallMetricsRecordTheStatusSent(t *testing.T) {
	store := NewStore()
	store.fail = io.ErrClosedPipe
	h := start(t, store)
	if _, err := h.Acquire(Soon(t), acquire(nil)); err == nil {
		t.Fatal("the call succeeded")
	}
	families, err := h.Reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			series := f.GetName()
			for _, l := range m.GetLabel() {
				series += " " + l.GetName() + "=" + l.GetValue()
			}
			got[series] = m.GetCounter().GetValue() + float64(m.GetHistogram().GetSampleCount())
		}
	}
	const labels = " grpc_method=Acquire grpc_service=admit.v1.AdmissionService grpc_type=unary"
	for series, want := range map[string]float64{
		"grpc_server_started_total":                    1,
		"grpc_server_handling_seconds":                 1,
		"grpc_server_handled_total grpc_code=Internal": 1,
		"grpc_server_handled_total grpc_code=OK":       0,
	} {
		if n, ok := got[series+labels]; !ok || n != want {
			t.Errorf("%s = %v (exported: %v), want %v", series, n, ok, want)
		}
	}
}
