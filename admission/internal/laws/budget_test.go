package laws

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/seeds"
	"github.com/admitd/admit/internal/simleader"
)

// A spent budget is never granted again in its window, through any sequence of unforced applies.
func TestSpentBudgetSurvivesUnforcedApplies(t *testing.T) {
	const size = 10
	var accepted, refused int
	for seed := range seeds.Range(1500) {
		r := rand.New(rand.NewPCG(seed, 0))
		budget := drawBudget(r, size)
		for !budget.OneShot && budget.Calendar.Window == 0 {
			budget = drawBudget(r, size)
		}
		budget.Name = "budget"
		original := admission.PoolPolicy{Name: poolName, PermitTTL: time.Second, Buckets: []admission.BucketPolicy{budget}}
		u := &budgetUser{state: admission.NewAt(admission.LatestLevel())}
		u.apply(false, original)
		if !u.spend(size, r.IntN(2) == 0) {
			t.Fatalf("seed %d: a new budget is not granted", seed)
		}
		end := budgetWindow(budget.Calendar)
		for range 1 + r.IntN(4) {
			if u.apply(r.IntN(2) == 0, drawEdit(r, budget)) {
				accepted++
			} else {
				refused++
			}
			if r.IntN(3) == 0 {
				l := &leader{state: &simleader.Leader{State: u.state}}
				l.restore()
				u.state = l.state.State
			}
			u.now += time.Duration(r.Int64N(int64(end - u.now)))
			u.log()
		}
		// Going back may be refused too, for a window that was lengthened. Then the usage is still there.
		if u.apply(true, original) && u.spend(1, true) {
			t.Fatalf("seed %d: %+v was granted again at %v, and its window ends at %v", seed, budget, u.now, end)
		}
	}
	if accepted < 300 || refused < 300 {
		t.Errorf("%d edits were accepted and %d refused, want 300 of each", accepted, refused)
	}
}

func drawBudget(r *rand.Rand, size int64) admission.BucketPolicy {
	b := admission.BucketPolicy{Name: "budget", Scope: pick(r, admission.ScopePool, admission.ScopeTenant, admission.ScopeKey), Capacity: size}
	if b.Scope == admission.ScopeKey {
		b.Key = pick(r, "user", "ip")
	}
	drawKind(r, &b)
	return b
}

func drawKind(r *rand.Rand, b *admission.BucketPolicy) {
	b.OneShot, b.Calendar = false, admission.Calendar{}
	switch n := r.IntN(7); {
	case n == 0:
		b.Refill, b.Period = b.Capacity, time.Second
	case n == 3:
		b.Sliding, b.Period = true, pick(r, time.Second, time.Minute, 30*time.Minute)
	case n == 1:
		b.Capacity, b.Blocked = 0, true
	case n == 2 && b.Scope != admission.ScopeKey:
		b.OneShot = true
	default:
		b.Calendar = admission.Calendar{
			Window:   pick(r, admission.WindowMinute, admission.WindowHour, admission.WindowDay, admission.WindowWeek, admission.WindowMonth),
			TimeZone: pick(r, "", "", "UTC", "Asia/Tokyo"),
		}
	}
}

// drawEdit returns a pool whose budget differs in some way, or is gone.
func drawEdit(r *rand.Rand, b admission.BucketPolicy) admission.PoolPolicy {
	p := admission.PoolPolicy{Name: poolName}
	switch r.IntN(10) {
	case 0:
		p.Name = "renamed"
	case 1:
		return p
	case 2:
		b.Name = "renamed"
	case 3:
		b = drawBudget(r, b.Capacity)
	case 4:
		b.Capacity = pick[int64](r, 1, 100)
	default:
		drawKind(r, &b)
	}
	if b.Blocked && b.Scope == admission.ScopeTenant && r.IntN(2) == 0 {
		p.Overrides = []admission.TenantPolicy{{ID: "a", Buckets: map[string]admission.BucketOverride{b.Name: {Capacity: 5, Refill: 5, Period: time.Second}}}}
	}
	p.Buckets = []admission.BucketPolicy{b}
	return p
}

// budgetWindow is when a calendar's first window ends. The month ends before the week, and Tokyo is ahead.
func budgetWindow(c admission.Calendar) time.Duration {
	if c.Window == admission.WindowMinute {
		return time.Minute
	}
	hours := map[admission.Window]time.Duration{0: 1000, admission.WindowHour: 1, admission.WindowDay: 24, admission.WindowWeek: 168, admission.WindowMonth: 72}[c.Window]
	if c.TimeZone == "Asia/Tokyo" && hours > 1 {
		hours -= 9
	}
	return hours * time.Hour
}

// budgetUser is one tenant and an operator who never forces a policy.
type budgetUser struct {
	state *admission.State
	now   time.Duration
}

func (u *budgetUser) log(ops ...admission.Op) []admission.Result {
	e := admission.Entry{Index: u.state.Index() + 1, T: admission.Instant(u.now), W: epoch.Add(u.now), Ops: ops}
	for _, c := range u.state.MissingBoundaries(e.W, ops) {
		end := budgetWindow(c)
		for end <= u.now {
			end += budgetWindow(admission.Calendar{Window: c.Window})
		}
		e.Boundaries = append(e.Boundaries, admission.Boundary{Calendar: c, End: epoch.Add(end)})
	}
	return u.state.Apply(e)
}

func (u *budgetUser) apply(drain bool, p admission.PoolPolicy) (accepted bool) {
	op := admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{p}}, ExpectedRevision: admission.AnyRevision, Drain: drain}
	err := u.log(op)[0].(*admission.PolicyResult).Err
	if err != nil && err.Reason != admission.InUse {
		panic(err) // a generator is wrong
	}
	return err == nil
}

func (u *budgetUser) spend(cost int64, rateOnly bool) (granted bool) {
	keys := admission.NewKeys(map[string]string{"user": "u", "ip": "i"})
	res := u.log(&admission.Acquire{Pool: poolName, Tenant: "a", Cost: cost, Keys: keys, RateOnly: rateOnly})[0].(*admission.AcquireResult)
	return res.Err == nil && res.Decision.Granted()
}
