package apitest

import (
	"flag"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

var update = flag.Bool("update", false, "write the scrape as it is now")

// scrape returns what Prometheus would read of our own metrics, those aside that
// measure how fast this machine is.
func scrape(t *testing.T, reg *prometheus.Registry) string {
	t.Helper()
	var out strings.Builder
	for _, f := range Gather(t, reg) {
		if f.GetType() == dto.MetricType_HISTOGRAM {
			continue
		}
		if _, err := expfmt.MetricFamilyToText(&out, f); err != nil {
			t.Fatal(err)
		}
	}
	return out.String()
}
