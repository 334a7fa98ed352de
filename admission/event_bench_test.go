package admission

import (
	"fmt"
	"runtime"
	"testing"
)

// BenchmarkEventMemory reports the heap that a full stream holds for each event, with
// UUID-sized IDs and short other fields.
func BenchmarkEventMemory(b *testing.B) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc)
	}
	for b.Loop() {
		s, before := NewAt(LatestLevel()), heap()
		apply := func(op Op) { s.Apply(Entry{Index: s.index + 1, Ops: []Op{op}}) }
		apply(ApplyPolicy{ExpectedRevision: AnyRevision, Policy: Policy{Pools: []PoolPolicy{{Name: "p", Events: withEvents}}}})
		retained := int(EventsPolicy{}.WithDefaults().MaxCount)
		for i := range 2 * retained {
			apply(&Publish{Pool: "p", Events: []EventSpec{{
				ID: fmt.Sprintf("%036d", i), Type: fmt.Sprint("order.paid", i%2), Tenant: fmt.Sprint("tenant-", i%100), Key: fmt.Sprintf("order-%08d", i),
			}}})
		}
		b.ReportMetric((heap()-before)/float64(retained), "B/event")
		runtime.KeepAlive(s)
	}
}
