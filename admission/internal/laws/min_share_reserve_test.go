package laws

import (
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// This file measures min_share beside leave_tokens.

// A lane that leaves tokens gets its share of a flood, and without one the reserve is there for a lone urgent job.
func TestShareBesideAReserve(t *testing.T) {
	limits := slices.DeleteFunc(slices.Clone(sharedLimits), func(s sharedLimit) bool { return s.bucket.Capacity == 0 || s.bucket.AllTenants })
	eachLimit(t, limits, func(t *testing.T, limit sharedLimit, m mode) {
		r := newShareRun(limit, m, urgentLoad, bulkLoad)
		r.edit(func(p *admission.PoolPolicy) {
			p.Lanes = []admission.LanePolicy{{Name: high}, {Name: low, MinShare: 10, LeaveTokens: map[string]int64{scarce: limit.bucket.Capacity / 3}}}
		})
		r.flood(bulkLoad)
		r.runUntil(time.Minute)
		for at := time.Duration(0); at < 3*time.Minute; at += 7 * time.Second {
			r.after(at, func() { r.submit(urgentLoad, false) })
		}
		r.measure(limit, 3*time.Minute)
		if longest := slices.Max(r.waits[high]); longest > tickInterval {
			t.Errorf("a lone urgent job waited %v", longest)
		}
		r.flood(urgentLoad)
		r.runUntil(r.now + 2*time.Minute)
		shares := service{high: 90, low: 10}
		if limit.bucket.Sliding { // it loses the tokens that a job waits with
			shares[high] = 88.5
		}
		wantShares(t, r.measure(limit, 5*time.Minute), shares)
	})
}

// Credit from a middle lane's tokens buys none of the reserve that both lanes leave, and an owed lane keeps none from urgent work.
func TestAMiddleLaneOpensNoReserve(t *testing.T) {
	eachLimit(t, slices.DeleteFunc(slices.Clone(sharedLimits), func(s sharedLimit) bool { return !s.isRate() || s.bucket.AllTenants }), func(t *testing.T, limit sharedLimit, m mode) {
		middle, leave := laneLoad{"middle", 0, time.Second, 20, 0}, map[string]int64{scarce: 100}
		r := newShareRun(limit, m, urgentLoad, middle, bulkLoad)
		r.edit(func(p *admission.PoolPolicy) {
			p.Lanes = []admission.LanePolicy{{Name: high}, {Name: middle.name, LeaveTokens: leave}, {Name: low, MinShare: 30}}
		})
		r.flood(middle, bulkLoad)
		r.runUntil(time.Minute)
		for at := time.Duration(0); at < 5*time.Minute; at += 23 * time.Second {
			r.after(at, func() { r.submit(laneLoad{high, 0, time.Second, 10, 0}, false) })
		}
		got := r.measure(limit, 5*time.Minute)
		if longest := slices.Max(r.waits[high]); longest > tickInterval || got[low] < 0.28*(got[low]+got[middle.name]) {
			t.Errorf("a lone urgent job waited %v, and the shares are %v", longest, got)
		}
	})
}

// A lane that is owed the pool's slots still leaves its reserve in a concurrent bucket of which it holds its share.
func TestOwedSlotsOpenNoReserve(t *testing.T) {
	eachLimit(t, []sharedLimit{{name: "200 slots", slots: 200}}, func(t *testing.T, limit sharedLimit, m mode) {
		r := newShareRun(limit, m, urgentLoad, bulkLoad)
		r.edit(func(p *admission.PoolPolicy) {
			p.Categories = map[string]string{high: high, "query": high, low: low}
			p.Buckets = []admission.BucketPolicy{{
				Name: "db", Scope: admission.ScopePool, Capacity: 8, Concurrent: true, PerPermit: true, Categories: admission.NewNames([]string{"query", low}),
			}}
			p.Lanes = []admission.LanePolicy{{Name: high}, {Name: low, MinShare: 10, LeaveTokens: map[string]int64{"db": 1}}}
		})
		for range 100 {
			r.submit(laneLoad{high, 0, 20 * time.Minute, 1, 0}, false)
		}
		r.flood(laneLoad{low, 10, 20 * time.Minute, 1, 0})
		r.after(time.Minute, func() { r.submit(laneLoad{"query", 0, time.Second, 1, 0}, false) })
		r.runUntil(2 * time.Minute)
		if waits := r.waits["query"]; len(waits) != 1 || waits[0] > tickInterval || len(r.waits[low]) != 7 {
			t.Errorf("the urgent job waited %v beside %d others, want no wait beside 7", waits, len(r.waits[low]))
		}
	})
}

// A middle lane that fills a concurrent bucket up to its reserve gives an owed lane none of that reserve.
func TestAMiddleLaneOpensNoConcurrentReserve(t *testing.T) {
	eachLimit(t, []sharedLimit{concurrent}, func(t *testing.T, limit sharedLimit, m mode) {
		middle := laneLoad{"middle", 0, 10 * time.Minute, 1, 0}
		r := newShareRun(limit, m, urgentLoad, middle, bulkLoad)
		r.edit(func(p *admission.PoolPolicy) {
			p.Lanes = []admission.LanePolicy{{Name: high}, {Name: middle.name, LeaveTokens: map[string]int64{scarce: 2}}, {Name: low, MinShare: 40}}
		})
		r.flood(middle, laneLoad{low, 40, 10 * time.Minute, 1, 0})
		r.after(time.Minute, func() { r.submit(urgentLoad, false) })
		r.runUntil(30 * time.Minute)
		if waits := r.waits[high]; len(waits) != 1 || waits[0] > tickInterval || len(r.waits[low]) == 0 {
			t.Errorf("the urgent job waited %v, and %d of the owed lane ran", waits, len(r.waits[low]))
		}
	})
}

// A reserve in a concurrent bucket that never fills changes no share.
func TestAnIdleReserveLeavesTheShareOfSlots(t *testing.T) {
	hundredSlots := sharedLimit{name: "100 slots", slots: 100}
	eachLimit(t, []sharedLimit{hundredSlots}, func(t *testing.T, limit sharedLimit, m mode) {
		r := newShareRun(limit, m, urgentLoad, bulkLoad)
		r.edit(func(p *admission.PoolPolicy) {
			p.Categories = map[string]string{high: high, "query": high, low: low}
			p.Buckets = []admission.BucketPolicy{{
				Name: "db", Scope: admission.ScopePool, Capacity: 40, Concurrent: true, PerPermit: true, Categories: admission.NewNames([]string{"query", low}),
			}}
			p.Lanes = []admission.LanePolicy{{Name: high}, {Name: low, MinShare: 20, LeaveTokens: map[string]int64{"db": 1}}}
		})
		r.flood(urgentLoad, bulkLoad)
		r.runUntil(20 * time.Second)
		wantShares(t, r.measure(limit, 30*time.Second), service{high: 80, low: 20})
	})
}

// A flood opens the reserve of a concurrent bucket beside a middle lane, and for jobs that cost more than the reserve.
func TestAFloodOpensTheReserve(t *testing.T) {
	held := sharedLimit{name: "concurrent", bucket: admission.BucketPolicy{Capacity: 20, Concurrent: true}}
	eachLimit(t, []sharedLimit{held, refilling}, func(t *testing.T, limit sharedLimit, m mode) {
		for _, cost := range []int64{1, 4} {
			urgent, middle, bulk := laneLoad{high, 0, time.Second, 1, 0}, laneLoad{"middle", 30, time.Second, 1, 0}, laneLoad{low, 20, time.Second, cost, 0}
			r := newShareRun(limit, m, urgent, middle, bulk)
			r.edit(func(p *admission.PoolPolicy) {
				p.Lanes = []admission.LanePolicy{{Name: high}, {Name: middle.name, MinShare: 30, LeaveTokens: map[string]int64{scarce: 2}}, {Name: low, MinShare: 20}}
			})
			r.flood(urgent, urgent, middle, bulk)
			r.runUntil(20 * time.Second)
			r.measure(limit, 40*time.Second)
			if share := r.tokens[low] / (r.tokens[high] + r.tokens[middle.name] + r.tokens[low]); share < 0.15 {
				t.Errorf("jobs of cost %d got %.2f of the tokens, want about 0.2: %v", cost, share, r.tokens)
			}
		}
	})
}
