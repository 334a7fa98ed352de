package bench

import (
	"context"
	"testing"
	"time"

	"github.com/admitd/admit/client"
)

func TestReportedPercentiles(t *testing.T) {
	counts := newTally()
	counts.count(client.Decision{}, context.DeadlineExceeded, time.Hour)
	if got := counts.report(time.Second).Latency; got != (benchLatency{}) {
		t.Errorf("latency with only errors: %+v", got)
	}
	for i := 1; i <= 1000; i++ {
		counts.count(client.Decision{}, nil, time.Duration(i)*time.Second)
	}
	l := counts.report(time.Second).Latency
	for want, got := range map[float64]float64{500: l.P50, 990: l.P99, 999: l.P999, 1000: l.Max} {
		if got < want || got > want*1.001 {
			t.Errorf("got %vs, want %vs to within 0.1%%", got, want)
		}
	}
}
