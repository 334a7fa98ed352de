package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/raftstore"
)

var (
	memoryBudget  = prometheus.NewDesc("admit_memory_budget_bytes", "Memory for the tenants' state, from the smallest member; 0 if there is no limit.", nil, nil)
	memoryUsed    = prometheus.NewDesc("admit_memory_used_bytes", "Memory that is charged to tenants, without history that can be dropped.", nil, nil)
	memoryRatio   = prometheus.NewDesc("admit_memory_used_ratio", "How near the first refusal for lack of memory is; calls are refused from 1.", nil, nil)
	memoryLargest = prometheus.NewDesc("admit_memory_largest_tenant_bytes", "Memory of the largest holder among recent callers.", []string{"tenant"}, nil)
	memoryLedgers = prometheus.NewDesc("admit_memory_ledger_forecast_bytes", "Memory that the usage ledgers will take at full retention, if their days stay as large as the latest.", nil, nil)
	memoryRefused = prometheus.NewDesc("admit_memory_refused_total", "Jobs, events and calls that were refused for lack of memory.", nil, nil)
)

// memoryCollector exports the engine's account of memory.
type memoryCollector struct{ replica Replica }

// Describe implements prometheus.Collector.
func (memoryCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{memoryBudget, memoryUsed, memoryRatio, memoryLargest, memoryLedgers, memoryRefused} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c memoryCollector) Collect(ch chan<- prometheus.Metric) {
	var use admission.MemoryUse
	var ledgers int64
	c.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		use, ledgers = st.Memory(), st.UsageForecast()
	})
	ch <- prometheus.MustNewConstMetric(memoryBudget, prometheus.GaugeValue, float64(use.Budget))
	ch <- prometheus.MustNewConstMetric(memoryUsed, prometheus.GaugeValue, float64(use.Used))
	ch <- prometheus.MustNewConstMetric(memoryRatio, prometheus.GaugeValue, float64(use.PerMille)/1000)
	ch <- prometheus.MustNewConstMetric(memoryLedgers, prometheus.GaugeValue, float64(ledgers))
	ch <- prometheus.MustNewConstMetric(memoryRefused, prometheus.CounterValue, float64(use.Refused))
	if use.LargestBytes > 0 {
		ch <- prometheus.MustNewConstMetric(memoryLargest, prometheus.GaugeValue, float64(use.LargestBytes), use.Largest)
	}
}
