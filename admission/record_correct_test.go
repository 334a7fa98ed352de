package admission

import (
	"fmt"
	"testing"
	"time"

	testmark "github.com/admitd/admit/internal/dev/mark"
)

// correctionStory has a budget of 1000, and a row for the model "large" with an estimate of 500.
func correctionStory(t *testing.T) *story {
	p := moneyBudget()
	p.Usage.By = "model,"
	s := ledgerStory(t, p)
	s.release(s.acquire(spending("large", 500)).Permit.Token, func(r *Release) { r.Estimated = true })
	return s
}

func spending(model string, money int64) *Acquire {
	return &Acquire{
		Pool: "p", Tenant: "a", Cost: 1, MaxWait: time.Minute,
		Costs: NewAmounts(map[string]int64{"money": money}), Keys: NewKeys(map[string]string{"model": model}),
	}
}

// correction is for the day on which a story starts.
func correction(money int64) *CorrectUsage {
	return &CorrectUsage{
		Pool: "p", Row: UsageKey{Tenant: "a"}, DayEnd: (birth/Wall(aDay) + 1) * Wall(aDay),
		Meters: NewAmounts(map[string]int64{"money": money}), Budgets: "b,",
	}
}

func (s *story) corrected(op *CorrectUsage) *CorrectionResult {
	s.Helper()
	r := s.do(op)[0].(*CorrectionResult)
	if r.Err != nil {
		s.Fatalf("correction: %v", r.Err)
	}
	sameDigest(s, s.State, restored(s, s.State))
	return r
}

func TestAnEstimateIsMarkedUntilItIsCorrected(t *testing.T) {
	s := correctionStory(t)
	s.release(s.acquire(spending("large", 40)).Permit.Token)
	s.acquire(spending("large", 7))
	s.wait(time.Minute)
	totals := UsageTotals{
		Grants: 3, Done: 2, Expired: 1, SlotMicros: 30e6, Cost: 3, ExpiredCost: 1, EstimatedCost: 1,
		Meters: []MeterTotal{{Name: "money", Amount: 547, Expired: 7, Estimated: 500}},
	}
	s.wantUsage("a", totals)
	s.corrected(correction(0))
	totals.Meters = []MeterTotal{{Name: "money", Amount: 547}}
	s.wantUsage("a", totals)
	s.corrected(&CorrectUsage{Pool: "p", Row: UsageKey{Tenant: "a"}, DayEnd: correction(0).DayEnd, Cost: 2})
	totals.Cost, totals.ExpiredCost, totals.EstimatedCost = 5, 0, 0
	s.wantUsage("a", totals)
}

func TestACorrectionLeavesSnapshotsAlone(t *testing.T) {
	for _, later := range []time.Duration{0, 2 * aDay} {
		s := correctionStory(t)
		s.passes(later, later)
		ledger, _ := s.Snapshot().Usage("p")
		r := s.corrected(correction(-439))
		want(t, "row", r.Row, UsageKey{Tenant: "a", Keys: spending("large", 0).Keys})
		want(t, "result", r.Totals.Amount("money"), 61)
		s.wantUsage("a", UsageTotals{Grants: 1, Done: 1, Cost: 1, EstimatedCost: 1, Meters: []MeterTotal{{Name: "money", Amount: 61}}})
		var before UsageTotals
		for day := range ledger.Days() {
			for row := range day.Rows("a") {
				before.Add(&row.Totals)
			}
		}
		want(t, "the older snapshot", before.Meters[0], MeterTotal{Name: "money", Amount: 500, Estimated: 500})
	}
}

func TestARefusedCorrectionChangesNothing(t *testing.T) {
	s := correctionStory(t)
	s.release(s.acquire(spending("small", 10)).Permit.Token)
	before := usageOf(s.State, "a")
	for name, c := range map[string]struct {
		change func(*CorrectUsage)
		want   Error
	}{
		"two rows":        {func(op *CorrectUsage) { op.Row.Keys = "" }, Error{Reason: InvalidField, Field: "keys"}},
		"another model":   {func(op *CorrectUsage) { op.Row.Keys = spending("huge", 0).Keys }, Error{Reason: TargetNotFound}},
		"another tenant":  {func(op *CorrectUsage) { op.Row.Tenant = "b" }, Error{Reason: TargetNotFound}},
		"another day":     {func(op *CorrectUsage) { op.DayEnd -= Wall(aDay) }, Error{Reason: TargetNotFound}},
		"another pool":    {func(op *CorrectUsage) { op.Pool = "q" }, *poolNotFound("q")},
		"cost below zero": {func(op *CorrectUsage) { op.Cost = -2 }, Error{Reason: InvalidField, Field: "cost"}},
		"money below 0":   {func(op *CorrectUsage) { op.Meters = "money=-11," }, Error{Reason: InvalidField, Field: "meters"}},
		"unknown meter":   {func(op *CorrectUsage) { op.Meters = "money=1,typo=1," }, Error{Reason: InvalidField, Field: "meters"}},
	} {
		op := correction(-1)
		op.Row.Keys = spending("small", 0).Keys
		c.change(op)
		if err := s.do(op)[0].(*CorrectionResult).Err; err == nil || err.Reason != c.want.Reason || err.Field != c.want.Field {
			t.Errorf("%s: got %+v, want %+v", name, err, c.want)
		}
	}
	s.wantUsage("a", before)
	s.wantBudget("at the end", 510, 0)
}

func TestACorrectionChangesOnlyWhatIsSpent(t *testing.T) {
	s := correctionStory(t)
	live := s.acquire(spending("large", 300)).Permit.Token
	want(t, "spent in the result", s.corrected(correction(100)).Budgets[0].Spent, 600)
	s.wantBudget("up", 600, 300)
	s.corrected(correction(-550))
	s.wantBudget("down", 50, 300)

	unnamed := correction(200)
	unnamed.Budgets = "other,"
	want(t, "budgets changed but not named", len(s.corrected(unnamed).Budgets), 0)
	s.corrected(correction(-250))
	s.wantBudget("down by more than is spent", 0, 300)
	s.release(live, func(r *Release) { r.ActualCosts = "money=20," })
	s.wantBudget("settled", 20, 0)
	s.corrected(correction(1500))
	s.wantBudget("beyond the capacity", 1520, 0)
}

// eachCorrectedBudget is eachBudget with a ledger, 500 spent, 400 reserved and a waiter for 300.
func eachCorrectedBudget(t *testing.T, test func(s *story, waiter WaiterKey, op *CorrectUsage)) {
	eachBudget(t, func(s *story) {
		p := s.policy.Pools[0]
		p.Usage = UsagePolicy{Enabled: true, By: "user,"}
		s.put(p)
		s.passes(0, 0)
		s.release(s.acquire(budgeted(500, 0)).Permit.Token)
		s.acquire(budgeted(400, 0))
		op := &CorrectUsage{Pool: "p", Row: UsageKey{Tenant: "a"}, Budgets: NewNames([]string{p.Buckets[0].Name})}
		for day := range s.pool().usage.Snapshot().Days() {
			op.DayEnd = day.End
		}
		test(s, s.acquire(budgeted(300, time.Minute)).Waiter, op)
	})
}

func TestACorrectionWakesAWaiter(t *testing.T) {
	eachCorrectedBudget(t, func(s *story, waiter WaiterKey, op *CorrectUsage) {
		op.Cost = -200
		s.corrected(op)
		s.wantWoken(waiter)
	})
}

func TestACorrectionShedsAWaiterThatNoLongerFits(t *testing.T) {
	eachCorrectedBudget(t, func(s *story, waiter WaiterKey, op *CorrectUsage) {
		op.Cost = 201
		if s.corrected(op); len(s.Ended()) != 1 || s.Ended()[0].Waiter != waiter || s.Ended()[0].Result.Decision.Shed == nil {
			s.Errorf("ended %+v, want the waiter shed", s.Ended())
		}
	})
}

func TestAFullDayKeepsEveryTenant(t *testing.T) {
	testmark.Slow(t, "creates thousands of tenants")
	const tenants = 10_050
	for _, c := range []struct {
		rowsPerDay int64
		kept       bool
	}{{0, true}, {10_000, false}} {
		s := tell(t, PoolPolicy{Usage: UsagePolicy{Enabled: true, RowsPerDay: c.rowsPerDay}})
		s.quick = true
		s.passes(0, 0)
		for i := range tenants {
			if i == tenants-10 {
				s.State = restored(s, s.State)
			}
			s.wait(100 * time.Millisecond) // within the rate of new tenants
			s.acquire(&Acquire{Pool: "p", Tenant: fmt.Sprint("t", i), Cost: 1, RateOnly: true})
		}
		what := fmt.Sprintf("%+v: ", c)
		want(t, what+"grants", usageOf(s.State, "").Grants, tenants)
		want(t, what+"the last tenant has a row", usageOf(s.State, fmt.Sprint("t", tenants-1)).Grants == 1, c.kept)
		want(t, what+"no tenant is hidden", usageOf(s.State, UsageOther).Grants == 0, c.kept)
	}
}
