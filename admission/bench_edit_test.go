//go:build unix

package admission

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"syscall"
	"testing"
	"time"
)

// BenchmarkLongestPoolEdit reports the CPU time of the longest log entry of an edit and its steps, without garbage
// collection. Run it with -benchtime 1x.
func BenchmarkLongestPoolEdit(b *testing.B) {
	keys := func(i int) Keys { return NewKeys(map[string]string{"user": fmt.Sprint(i)}) }
	for _, shape := range []struct {
		name string
		n    int
		// edits are those that depend on this shape, because each takes long.
		edits []string
		op    func(i int) Op
	}{
		{"idle", 1_000_000, []string{"max_active", "add TENANT bucket", "TENANT kind", "fairness unit"}, func(i int) Op { return &Acquire{Pool: "p", Tenant: planTenant(i), Cost: 1, RateOnly: true} }},
		{"plans", 200_000, []string{"plan"}, func(i int) Op { // 100,000 tenants, each with a plan and usage
			if i%2 == 0 {
				return &PutTenants{Pool: "p", Rows: []TenantPut{{Tenant: TenantPolicy{ID: planTenant(i / 2), Plan: "pro"}}}}
			}
			return &Acquire{Pool: "p", Tenant: planTenant(i / 2), Cost: 1, RateOnly: true}
		}},
		{"jobs", 200_000, []string{"max_active", "POOL numbers", "defaults", "remove last lane", "yield"}, func(i int) Op {
			return &Schedule{Pool: "p", Jobs: []JobSpec{{Tenant: planTenant(i), Key: "k", Relative: true}}}
		}},
		{"permits", 300_000, []string{"max_active", "KEY numbers", "KEY period", "remove first lane", "add concurrent bucket"}, func(i int) Op {
			return &Acquire{Pool: "p", Tenant: planTenant(i % 30_000), Cost: 1, LockKey: fmt.Sprint(i), Keys: keys(i)}
		}},
		{"waiters", 18_000, []string{"POOL numbers", "defaults", "lock_max_active"}, func(i int) Op {
			return &Acquire{Pool: "p", Tenant: planTenant(i / 2), Cost: 1, LockKey: "l", MaxWait: time.Minute}
		}},
	} {
		b.Run(shape.name, func(b *testing.B) {
			s := NewAt(LatestLevel())
			apply := func(ops ...Op) { s.Apply(Entry{Index: s.index + 1, T: s.t, W: birth, Ops: ops}) }
			// longest applies the operation and all steps that follow.
			longest := func(op Op) (most time.Duration) {
				for ops := []Op{op}; ops != nil || s.stepsPending(); ops = nil {
					gc, began := debug.SetGCPercent(-1), cpuTime()
					apply(ops...)
					most = max(most, cpuTime()-began)
					debug.SetGCPercent(gc)
				}
				return most
			}
			apply(forced(editedPool()))
			for from := 0; from < shape.n; from += 1000 {
				var ops []Op
				for i := range 1000 {
					ops = append(ops, shape.op(from+i))
				}
				apply(ops...)
			}
			measure := func(name string, op Op) {
				b.Run(name, func(b *testing.B) {
					var most time.Duration
					for b.Loop() {
						longest(forced(editedPool()))
						runtime.GC()
						s.Snapshot()
						most = max(most, longest(op))
					}
					b.ReportMetric(most.Seconds()*1000, "longest-ms")
				})
			}
			for _, c := range poolEdits {
				if p := editedPool(); slices.Contains(shape.edits, c.name) {
					c.edit(&p)
					measure(c.name, forced(p))
				}
			}
			measure("refused removal", ApplyPolicy{ExpectedRevision: AnyRevision})
			measure("remove pool", forced())
		})
	}
}

func cpuTime() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		panic(err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
