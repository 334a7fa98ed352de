package admission

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"
)

// This file has the benchmarks of single operations and of memory use, and the fixture that they
// share with other tests.

// bench is a State with one pool "p". Unlike story, it checks no invariants.
type bench struct {
	*State
	e Entry
}

func newBench(p PoolPolicy) *bench {
	p.Name = "p"
	b := &bench{State: NewAt(LatestLevel())}
	b.w = birth
	res := b.apply(0, ApplyPolicy{Policy: Policy{Pools: []PoolPolicy{p}}, ExpectedRevision: AnyRevision})[0].(*PolicyResult)
	if res.Err != nil {
		panic(res.Err)
	}
	return b
}

func (b *bench) apply(passed time.Duration, ops ...Op) []Result {
	b.e = Entry{Index: b.index + 1, T: b.t.Add(passed), W: b.w.Add(passed), Ops: ops}
	return b.Apply(b.e)
}

// blast schedules n entries that are due now, spread over tenants.
func (b *bench) blast(n, tenants int) {
	const batch = 1000
	for from := 0; from < n; from += batch {
		op := &Schedule{Pool: "p"}
		for i := from; i < min(from+batch, n); i++ {
			op.Jobs = append(op.Jobs, JobSpec{Tenant: fmt.Sprint("tenant-", i%tenants), Key: fmt.Sprint("key-", i), DueAt: b.w})
		}
		b.apply(0, op)
	}
	for b.countingDue() {
		b.apply(0)
	}
}

// requeue finishes claims and schedules their entries again. A retry would be delayed.
func (b *bench) requeue(claims []Claim) {
	again := &Schedule{Pool: "p"}
	var releases []Op
	for _, c := range claims {
		releases = append(releases, &Release{Token: c.Permit.Token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent})
		again.Jobs = append(again.Jobs, JobSpec{Tenant: c.Permit.Tenant, Key: c.Key, Category: c.Category, DueAt: c.DueAt})
	}
	b.apply(0, releases...)
	b.apply(0, again)
}

// countingDue reports whether some due entries have not been counted yet.
func (b *bench) countingDue() bool {
	due, ok := b.Due()
	return ok && due <= b.w
}

// marketing is a typical pool for sending mail: a provider's bucket, a fair-use bucket and two
// lanes.
var marketing = PoolPolicy{
	MaxActive: 1_000_000,
	Buckets: []BucketPolicy{
		{Name: "provider", Scope: ScopePool, Capacity: 1 << 40, Refill: 1 << 40, Period: time.Second, PerPermit: true},
		{Name: "fair-use", Scope: ScopeTenant, Capacity: 1 << 30, Refill: 1 << 30, Period: time.Second},
	},
	Lanes:      []LanePolicy{{Name: "high"}, {Name: "low", LeaveSlots: 8}},
	Categories: map[string]string{"otp": "high", "bulk": "low"},
	Limits:     LimitsPolicy{EntriesPerTenant: 10_000_000, Tenants: 1_000_000, NewTenantsPerSecond: 1_000_000_000},
}

// crowd registers tenants and returns their names. An entry due next year keeps each from being
// evicted.
func (b *bench) crowd(tenants int) (names []string) {
	for i := range tenants {
		names = append(names, fmt.Sprint("tenant-", i))
	}
	for from := 0; from < tenants; from += 1000 {
		op := &Schedule{Pool: "p"}
		for _, name := range names[from:min(from+1000, tenants)] {
			op.Jobs = append(op.Jobs, JobSpec{Tenant: name, Key: "k", Category: "otp", DueAt: b.w.Add(365 * 24 * time.Hour)})
		}
		b.apply(0, op)
	}
	return names
}

// BenchmarkAcquire measures a log entry with one Acquire while about 10,000 permits are live.
// Permits are released with the timer stopped.
func BenchmarkAcquire(b *testing.B) {
	const batch = 1000
	for _, tenants := range []int{100, 100_000} {
		b.Run(fmt.Sprintf("tenants=%d", tenants), func(b *testing.B) {
			s := newBench(marketing)
			names := s.crowd(tenants)
			req := &Acquire{Pool: "p", Category: "otp", Cost: 1}
			ops := []Op{req}
			acquire := func(i int) Token {
				req.Tenant, req.Nonce = names[i*7919%tenants], uint64(i)
				return s.apply(time.Microsecond, ops...)[0].(*AcquireResult).Decision.Permit.Token
			}
			var live []Token
			for i := range 10 * batch {
				live = append(live, acquire(i))
			}
			b.ReportAllocs()
			b.ResetTimer()
			for i := range b.N {
				if i%batch == 0 {
					b.StopTimer()
					for _, token := range live[:batch] {
						s.apply(0, &Release{Token: token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent})
					}
					live = append(live[:0:0], live[batch:]...)
					b.StartTimer()
				}
				live = append(live, acquire(i))
			}
		})
	}
}

// BenchmarkAcquireExpire measures a log entry with one Acquire in which one of 10,000 permits
// expires.
func BenchmarkAcquireExpire(b *testing.B) {
	const permits = 10_000
	for _, tenants := range []int{100, 100_000} {
		b.Run(fmt.Sprintf("tenants=%d", tenants), func(b *testing.B) {
			s := newBench(marketing)
			names := s.crowd(tenants)
			req := &Acquire{Pool: "p", Category: "otp", Cost: 1, TTL: permits * time.Millisecond}
			ops := []Op{req}
			acquire := func(i int) {
				req.Tenant, req.Nonce = names[i*7919%tenants], uint64(i)
				s.apply(time.Millisecond, ops...)
			}
			for i := range permits {
				acquire(i)
			}
			b.ReportAllocs()
			b.ResetTimer()
			for i := range b.N {
				acquire(i)
			}
		})
	}
}

// BenchmarkNextDue10 measures a log entry with a NextDue of 10. Claims are requeued with the timer
// stopped, so that the backlog keeps its size.
func BenchmarkNextDue10(b *testing.B) {
	for _, tenants := range []int{10, 10_000} {
		for _, entries := range []int{1000, 1_000_000} {
			if entries < tenants {
				continue
			}
			b.Run(fmt.Sprintf("tenants=%d/entries=%d", tenants, entries), func(b *testing.B) {
				s := newBench(marketing)
				s.blast(entries, tenants)
				poll := []Op{&NextDue{Pool: "p", MaxItems: 10}}
				const batch = 50 // at most half of the backlog is claimed at a time
				var back []Claim
				b.ReportAllocs()
				b.ResetTimer()
				for i := range b.N {
					back = append(back, s.apply(time.Microsecond, poll...)[0].(*NextDueResult).Claims...)
					if i%batch == batch-1 {
						b.StopTimer()
						if len(back) != 10*batch {
							b.Fatalf("%d claims in %d calls", len(back), batch)
						}
						s.requeue(back)
						back = back[:0]
						b.StartTimer()
					}
				}
			})
		}
	}
}

// BenchmarkRunAgain measures a job's whole cycle of claim and release, for each way to have it run again.
func BenchmarkRunAgain(b *testing.B) {
	for _, entries := range []int{1000, 1_000_000} {
		for _, way := range []string{"schedule", "snooze", "next-run"} {
			b.Run(fmt.Sprintf("entries=%d/%s", entries, way), func(b *testing.B) {
				s := newBench(marketing)
				s.blast(entries, 100)
				for b.Loop() {
					c := s.apply(time.Microsecond, &NextDue{Pool: "p", MaxItems: 1})[0].(*NextDueResult).Claims[0]
					op := &Release{Token: c.Permit.Token, Outcome: OutcomeDone, ActualCost: Absent, RetryAfter: Absent, NextRunIn: time.Microsecond}
					switch way {
					case "schedule":
						op.NextRunIn = 0
						s.apply(0, &Schedule{Pool: "p", Jobs: []JobSpec{{Tenant: c.Permit.Tenant, Key: c.Key, Relative: true, DueIn: time.Microsecond}}})
					case "snooze":
						op.Outcome = OutcomeSnoozed
					}
					s.apply(0, op)
				}
			})
		}
	}
}

// BenchmarkDecideShed measures a refusal that the leader decides without a log entry.
func BenchmarkDecideShed(b *testing.B) {
	for _, tenants := range []int{100, 100_000} {
		b.Run(fmt.Sprintf("tenants=%d", tenants), func(b *testing.B) {
			full := marketing
			full.MaxActive = 10
			s := newBench(full)
			for range 10 {
				s.apply(0, &Acquire{Pool: "p", Tenant: "other", Category: "otp", Cost: 1})
			}
			s.blast(tenants, tenants)
			req := &Acquire{Pool: "p", Tenant: "tenant-7", Category: "otp", Cost: 1}
			b.ReportAllocs()
			for b.Loop() {
				if s.Decide(s.t, req).Decision.Shed == nil {
					b.Fatal("granted")
				}
			}
		})
	}
}

// BenchmarkMemory reports the live heap that each due entry takes, its key and
// tenant's name included.
func BenchmarkMemory(b *testing.B) {
	for _, tenants := range []int{10, 10_000} {
		const entries = 1_000_000
		b.Run(fmt.Sprintf("tenants=%d/entries=%d", tenants, entries), func(b *testing.B) {
			for b.Loop() {
				before := liveHeap()
				s := newBench(marketing)
				s.blast(entries, tenants)
				b.ReportMetric(float64(liveHeap()-before)/entries, "B/entry")
				runtime.KeepAlive(s)
			}
		})
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// BenchmarkKeys measures the memory of a live key, and a grant for a random one among a
// million against one among a thousand. The two take turns, so that both see the same machine.
func BenchmarkKeys(b *testing.B) {
	const round = 1000
	few, _ := withKeys(b, 1000)
	many, bytes := withKeys(b, 1_000_000)
	var took [2]time.Duration
	rounds := 0
	for ; b.Loop(); rounds++ {
		for i, s := range []*bench{few, many} {
			keys, began := int(s.pools.list[0].buckets.MostKeys()), time.Now()
			for j := range round {
				s.grantKey(b, (rounds*round+j)*7919%keys)
			}
			took[i] += time.Since(began)
		}
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(took[0])/float64(rounds*round), "ns/grant-of-1e3")
	b.ReportMetric(float64(took[1])/float64(took[0]), "1e6/1e3")
	b.ReportMetric(bytes, "B/key-beside-name")
}

// withKeys returns a state with n live keys, and the bytes per key excluding its tenant and value.
func withKeys(b *testing.B, n int) (*bench, float64) {
	s := newBench(PoolPolicy{Buckets: []BucketPolicy{
		{Name: "per-user", Scope: ScopeKey, Key: "user", Capacity: 1 << 30, Refill: 1, Period: time.Hour, PerPermit: true},
	}})
	before := liveHeap()
	for i := range n {
		s.grantKey(b, i)
	}
	return s, float64(liveHeap()-before)/float64(n) - float64(len(fmt.Sprint("acme", firstKey)))
}

// firstKey makes all values equally long.
const firstKey = 10_000_000

func (b *bench) grantKey(tb *testing.B, i int) {
	op := &Acquire{Pool: "p", Tenant: "acme", Cost: 1, RateOnly: true, Keys: Keys("user=8:" + strconv.Itoa(firstKey+i) + ",")}
	if r := b.apply(time.Microsecond, op)[0].(*AcquireResult); r.Err != nil || !r.Decision.Granted() {
		tb.Fatalf("not granted: %+v", r)
	}
}
