package admission

import (
	"fmt"
	"strconv"
	"testing"
	"time"
)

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

// withKeys returns a state with n live keys, and the bytes of each beside its tenant and value.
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
