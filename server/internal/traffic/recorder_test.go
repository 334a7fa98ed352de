package traffic

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const poolCap = admitv1.Reason_REASON_POOL_CAP

// fixture is a recorder on a manual clock. Its pools are "0", "1" and so on.
type fixture struct {
	*Recorder
	elapsed time.Duration
}

func newFixture(pools int, unit admitv1.Fairness_Unit) *fixture {
	f := &fixture{}
	f.Recorder = New(func() time.Time { return time.Unix(1000, 0).Add(f.elapsed) })
	units := map[string]admitv1.Fairness_Unit{}
	for i := range pools {
		units[fmt.Sprint(i)] = unit
	}
	f.Configure(units)
	return f
}

type request struct {
	at     time.Duration
	tenant string
	// cost is 0 for a refusal.
	cost int64
}

func exact(log []request, from time.Duration) (all ranks, byTenant map[string]ranks) {
	byTenant = map[string]ranks{}
	for _, r := range log {
		if r.at < from {
			continue
		}
		add, own := ranks{1, 0, r.cost}, byTenant[r.tenant]
		if r.cost == 0 {
			add = ranks{0, 1, 0}
		}
		for k := range add {
			all[k] += add[k]
			own[k] += add[k]
		}
		byTenant[r.tenant] = own
	}
	return all, byTenant
}

func ranksOf(c *admitv1.TrafficCounts) ranks {
	return ranks{c.GetGranted(), c.GetRefused(), c.GetUsage()}
}

func TestCountsStayWithinTheStatedError(t *testing.T) {
	for seed := range uint64(12) {
		rng := rand.New(rand.NewPCG(seed, 0))
		f := newFixture([]int{1, 100, 1000}[seed%3], admitv1.Fairness_COST)
		zipf := rand.NewZipf(rng, 1.05+rng.Float64()/2, 1, 5000)
		var log []request
		for range 12 {
			for range rng.IntN(4000) {
				f.elapsed += time.Duration(rng.IntN(5)) * time.Millisecond
				r := request{at: f.elapsed, tenant: fmt.Sprint("t", zipf.Uint64())}
				if rng.IntN(2) == 0 {
					r.tenant = fmt.Sprint("once", len(log))
				}
				if rng.IntN(3) == 0 {
					r.cost = 1 << rng.IntN(12)
					f.Grant(Grant{Pool: "0", Tenant: r.tenant, Cost: r.cost})
				} else {
					f.Refuse("0", r.tenant, poolCap)
				}
				log = append(log, r)
			}
			f.elapsed += time.Duration(rng.IntN(1<<rng.IntN(11))) * time.Second
			f.check(t, seed, log)
		}
	}
}

func (f *fixture) check(t *testing.T, seed uint64, log []request) {
	t.Helper()
	report, limit := f.Report("0", Query{}), f.table.Load().limit
	for i, c := range []struct {
		from  time.Duration
		total *admitv1.TrafficCounts
		of    func(*admitv1.TenantTraffic) *admitv1.TrafficCounts
	}{
		{f.elapsed.Truncate(10*time.Second) - time.Minute, report.LastMinute, (*admitv1.TenantTraffic).GetLastMinute},
		{f.elapsed.Truncate(time.Minute) - 15*time.Minute, report.Last_15Minutes, (*admitv1.TenantTraffic).GetLast_15Minutes},
	} {
		all, byTenant := exact(log, c.from)
		if got := ranksOf(c.total); got != all {
			t.Fatalf("seed %d: the pool has %v, want %v", seed, got, all)
		}
		parts := int64(limit/4 + 1)
		for tenant, want := range byTenant {
			counts := c.of(f.Row("0", tenant))
			got := ranksOf(counts)
			for k := range got {
				if missed := want[k] - got[k]; missed < 0 || missed > all[k]/parts {
					t.Fatalf("seed %d: %s has %v, want %v within 1/%d of %v", seed, tenant, got, want, parts, all)
				}
			}
			if bound := counts.GetMaxError(); counts != nil && (want.requests()-got.requests() > bound || bound > all.requests()/parts) {
				t.Fatalf("seed %d: %s has %v with max_error %d, want %v of %v", seed, tenant, got, bound, want, all)
			}
		}
		if p := &f.table.Load().pools["0"].periods[i]; len(p.rows) > min(limit*len(p.slices), len(byTenant)) {
			t.Fatalf("seed %d: %d rows for %d tenants", seed, len(p.rows), len(byTenant))
		}
	}
}

func TestBothSidesShowBesideAFlood(t *testing.T) {
	f := newFixture(1, admitv1.Fairness_GRANT)
	for i := range 50_000 {
		f.elapsed += time.Millisecond
		f.Refuse("0", fmt.Sprint("once", i), poolCap)
		if i%5000 == 0 {
			f.Grant(Grant{Pool: "0", Tenant: "granted", Cost: 1})
		}
		if i%50 == 0 {
			f.Refuse("0", "refused", poolCap)
		}
	}
	rows := f.Report("0", Query{N: 1}).GetTenants()
	if len(rows) != 2 || ranksOf(rows[0].LastMinute) != (ranks{0, 1000, 0}) || ranksOf(rows[1].LastMinute) != (ranks{10, 0, 10}) {
		t.Errorf("got %v", rows)
	}
}

func TestAStormThinsOutOnlyTheRowsOfItsOwnTenants(t *testing.T) {
	f := newFixture(1, admitv1.Fairness_GRANT)
	rows := func(tenant string, refusals int) (n int) {
		for range refusals {
			if f.Refuse("0", tenant, poolCap) != nil {
				n++
			}
		}
		return n
	}
	before, during, quiet := rows("storm", 5000), rows("storm", 640), rows("quiet", 64)
	f.elapsed += SampleInterval
	if got := [4]int{before, during, quiet, rows("storm", 10)}; got != [4]int{5000, 10, 64, 10} {
		t.Errorf("got %v rows", got)
	}
	if got := f.Row("0", "storm").LastMinute.Refused; got != 5650 {
		t.Errorf("counted %d refusals", got)
	}
}

func TestSamplesAndWindows(t *testing.T) {
	f := newFixture(1, admitv1.Fairness_GRANT)
	f.elapsed = time.Hour
	f.Begin()
	f.Grant(Grant{Pool: "0", Tenant: "a", Cost: 1})
	f.elapsed += 12 * time.Second
	f.Refuse("0", "a", poolCap)
	want := func(samples int, granted, refused int64, minute, quarter time.Duration) {
		t.Helper()
		r := f.Report("0", Query{Samples: true})
		for _, s := range r.Samples {
			granted, refused = granted-s.Granted, refused-s.Refused
		}
		end := f.clock().Truncate(SampleInterval)
		if len(r.Samples) != samples || granted != 0 || refused != 0 || !r.Samples[samples-1].Time.AsTime().Equal(end) ||
			r.LastMinute.Window.AsDuration() != minute || r.Last_15Minutes.Window.AsDuration() != quarter {
			t.Errorf("at %s: %v", f.elapsed, r)
		}
	}
	want(2, 1, 0, 12*time.Second, 12*time.Second)
	f.elapsed += 15*time.Minute - 5*time.Second
	want(180, 0, 1, 67*time.Second, 907*time.Second)
	f.elapsed += time.Minute
	want(180, 0, 0, 67*time.Second, 907*time.Second)
	if row := f.Row("0", "a"); row != nil {
		t.Errorf("old traffic remains: %v", row)
	}
}

func token(n int) admission.Token { return admission.Token{Index: uint64(n) + 1} }

func (f *fixture) wantUsage(t *testing.T, minute, quarter int64) {
	t.Helper()
	row, all := f.Row("0", "a"), f.Report("0", Query{})
	got := [4]int64{row.GetLastMinute().GetUsage(), all.LastMinute.Usage, row.GetLast_15Minutes().GetUsage(), all.Last_15Minutes.Usage}
	if got != [4]int64{minute, minute, quarter, quarter} {
		t.Errorf("at %s: usage is %v, want %d and %d", f.elapsed, got, minute, quarter)
	}
}

func TestActualCostCorrectsUsage(t *testing.T) {
	f := newFixture(1, admitv1.Fairness_COST)
	for i := range 4 {
		f.Grant(Grant{Pool: "0", Tenant: "a", Cost: 100, Token: token(i), TTL: time.Hour})
	}
	f.Release(token(0), 10, false)
	f.Release(token(1), admission.Absent, false)
	f.wantUsage(t, 310, 310)
	f.elapsed += 2 * time.Minute
	f.Release(token(2), 0, false)
	f.wantUsage(t, 0, 210)
	f.Release(token(3), 150, false)
	f.wantUsage(t, 50, 260)
}

func TestSlotTimeAccruesUntilReleaseOrExpiry(t *testing.T) {
	f := newFixture(1, admitv1.Fairness_TIME)
	for i := range 2 {
		f.Grant(Grant{Pool: "0", Tenant: "a", Token: token(i), TTL: 10 * time.Second, Slot: true})
	}
	f.elapsed = 5 * time.Second
	f.Settle()
	f.wantUsage(t, 10_002, 10_002)
	f.Renew(token(0), time.Minute)
	f.elapsed = 20 * time.Second
	f.Settle()
	f.elapsed = 21 * time.Second
	f.Release(token(0), admission.Absent, false)
	f.wantUsage(t, 31_002, 31_002)
	if n := len(f.permits.open); n != 0 {
		t.Errorf("%d permits remain", n)
	}
}

func TestLeasesCountWhenTheyEndOrCannotBeFollowed(t *testing.T) {
	f := newFixture(1, admitv1.Fairness_GRANT)
	for i := range maxPermits + 1 {
		f.Lend(Grant{Pool: "0", Tenant: "a", Cost: 2, Token: token(i), TTL: time.Second})
	}
	f.wantUsage(t, 2, 2)
	f.elapsed = time.Second
	f.Settle()
	f.wantUsage(t, 2*maxPermits+2, 2*maxPermits+2)
}

func TestAPolicyKeepsCountsUnlessTheUnitChanges(t *testing.T) {
	f := newFixture(3, admitv1.Fairness_GRANT)
	for _, pool := range f.Pools() {
		f.Refuse(pool, "a", poolCap)
	}
	f.Configure(map[string]admitv1.Fairness_Unit{"0": admitv1.Fairness_GRANT, "1": admitv1.Fairness_COST})
	if f.Row("0", "a") == nil || f.Row("1", "a") != nil || f.Report("2", Query{}) != nil {
		t.Errorf("got %v, %v, %v", f.Row("0", "a"), f.Row("1", "a"), f.Report("2", Query{}))
	}
}

func TestConcurrentCallersLoseNothing(t *testing.T) {
	f := newFixture(1, admitv1.Fairness_COST)
	var callers sync.WaitGroup
	for c := range 4 {
		callers.Go(func() {
			for i := range 500 {
				f.Grant(Grant{Pool: "0", Tenant: "a", Cost: 3, Token: token(c*500 + i), TTL: time.Hour})
				f.Settle()
				f.Report("0", Query{N: 1})
				f.Release(token(c*500+i), 1, false)
			}
		})
	}
	callers.Wait()
	f.wantUsage(t, 2000, 2000)
}

func TestEveryReasonHasACounter(t *testing.T) {
	if len(admitv1.Reason_name) != numReasons {
		t.Errorf("the API has %d reasons, numReasons is %d", len(admitv1.Reason_name), numReasons)
	}
}
