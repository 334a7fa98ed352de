package admission

import (
	"slices"
	"testing"
)

// eachLedgerBudget is eachBudget with a ledger by user and model.
func eachLedgerBudget(t *testing.T, test func(*story)) {
	eachBudget(t, func(s *story) {
		p := s.policy.Pools[0]
		p.Usage = UsagePolicy{Enabled: true, By: "model,user,"}
		s.put(p)
		s.passes(0, 0)
		test(s)
	})
}

func modelKeys(model string) Keys { return NewKeys(map[string]string{"model": model, "user": "u"}) }

// spendOn reserves 1 and settles at cost.
func (s *story) spendOn(model string, cost int64) {
	op := budgeted(1, 0)
	op.Keys = modelKeys(model)
	s.release(s.acquire(op).Permit.Token, settledAt(cost))
}

func (s *story) ledgerDay() (end Wall) {
	for day := range s.pool().usage.Snapshot().Days() {
		end = day.End
	}
	return end
}

func (s *story) resetBudget() {
	s.Helper()
	s.creditBudget(&CreditBucket{Fill: true})
}

func (s *story) creditBudget(op *CreditBucket) *CreditResult {
	s.Helper()
	b := s.policy.Pools[0].Buckets[0]
	op.Pool, op.Bucket = "p", b.Name
	if b.Scope != ScopePool {
		op.Tenant = "a"
	}
	if b.Scope == ScopeKey {
		op.Key = "u"
	}
	res := s.do(op)[0].(*CreditResult)
	want(s, "error of the credit", res.Err, nil)
	return res
}

// wantCorrected corrects a row after a restore, and checks what the budget then counts.
func (s *story) wantCorrected(day Wall, model string, by, used int64) {
	s.Helper()
	s.State = restored(s, s.State)
	name := s.policy.Pools[0].Buckets[0].Name
	s.corrected(&CorrectUsage{Pool: "p", Row: UsageKey{Tenant: "a", Keys: modelKeys(model)}, DayEnd: day, Cost: by, Budgets: NewNames([]string{name})})
	s.wantUsed(used)
}

func (s *story) wantUsed(used int64) {
	s.Helper()
	b, _ := s.pool().tenant("a").buckets(s.t).Lookup(s.policy.Pools[0].Buckets[0].Name, "u")
	want(s, "used", b.Capacity()-b.Available(), used)
}

func TestACorrectionCountsWhatWasSpentBeyondTheDebtLimit(t *testing.T) {
	eachLedgerBudget(t, func(s *story) {
		s.spendOn("large", 2400)
		for _, step := range [][2]int64{{-100, 2000}, {-1100, 1200}, {5000, 2000}, {-5100, 1100}, {-1100, 0}} {
			s.wantCorrected(s.ledgerDay(), "large", step[0], step[1])
		}
	})
}

func TestTheExcessEndsWithAResetOrTheWindow(t *testing.T) {
	eachLedgerBudget(t, func(s *story) {
		s.spendOn("large", 2400)
		if s.policy.Pools[0].Buckets[0].OneShot {
			s.resetBudget()
		} else {
			s.passes(aDay, aDay)
		}
		s.spendOn("small", 300)
		s.wantCorrected(s.ledgerDay(), "small", -100, 200)
	})
}

func TestACorrectionLeavesUsageFromBeforeAResetOut(t *testing.T) {
	eachLedgerBudget(t, func(s *story) {
		day := s.ledgerDay()
		s.spendOn("large", 100)
		s.resetBudget()
		s.spendOn("large", 300)
		s.spendOn("old", 50)
		s.resetBudget()
		s.spendOn("large", 300)
		s.spendOn("small", 200)
		s.wantCorrected(day, "old", 70, 500)
		s.wantCorrected(day, "old", -120, 500)
		s.wantCorrected(day, "small", -200, 300)
		s.wantCorrected(day, "large", -400, 300)
		s.wantCorrected(day, "large", -100, 200)
		s.wantCorrected(day, "large", 50, 250)
	})
}

func TestAResetAppliesToEarlierDaysAndNotToLaterOnes(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{
		Usage: UsagePolicy{By: "model,user,"}, Buckets: []BucketPolicy{{Name: "b", Scope: ScopeTenant, Capacity: 1000, OneShot: true}},
	})
	first := s.ledgerDay()
	s.spendOn("large", 400)
	s.passes(aDay, aDay)
	s.resetBudget()
	s.passes(aDay, aDay)
	s.spendOn("large", 300)
	s.wantCorrected(first, "large", -400, 300)
	s.wantCorrected(first, "large", 100, 300)
	s.wantCorrected(s.ledgerDay(), "large", -100, 200)

	s.passes(1000*aDay, 1000*aDay)
	for r := range s.pool().usage.Snapshot().Resets() {
		t.Errorf("%+v outlives the days that it concerns", r)
	}
}

func TestAFoldedRowKeepsWhatWasBeforeAReset(t *testing.T) {
	s := ledgerStory(t, PoolPolicy{
		Usage:   UsagePolicy{By: "model,user,", RowsPerDay: 2},
		Buckets: []BucketPolicy{{Name: "b", Scope: ScopeTenant, Capacity: 1000, OneShot: true}},
	})
	s.spendOn("a", 400)
	s.resetBudget()
	s.spendOn("b", 100)
	s.spendOn("c", 200) // folded together with a
	s.corrected(&CorrectUsage{Pool: "p", Row: UsageKey{Tenant: "a", Category: UsageOther}, DayEnd: s.ledgerDay(), Cost: -450, Budgets: "b,"})
	s.wantUsed(250)
}

// wantSpent checks the amount in a refusal, and in the list of budgets.
func (s *story) wantSpent(spent int64) {
	s.Helper()
	s.State = restored(s, s.State)
	b := s.policy.Pools[0].Buckets[0]
	l := s.acquire(budgeted(b.Capacity, 0)).Shed.Blocking[0]
	want(s, "spent in a refusal", l.Used-l.Refundable, spent)
	for _, listed := range append(s.Budgets(s.t, "p", ""), s.Budgets(s.t, "p", "a")...) {
		want(s, "spent in the list", listed.Spent, spent)
	}
}

func TestABudgetReportsAllThatWasSpent(t *testing.T) {
	eachLedgerBudget(t, func(s *story) {
		running := s.acquire(budgeted(900, 0)).Permit.Token
		s.spendOn("large", 2400)
		s.wantSpent(2400)
		s.release(running, settledAt(100))
		s.wantSpent(2500)
		want(s, "erased with the pool", s.erasedBy(Policy{})[0].Used, 2500)
	})
}

func TestARaisedCapacityCountsTheExcess(t *testing.T) {
	eachLedgerBudget(t, func(s *story) {
		s.spendOn("large", 2400)
		for _, capacity := range []int64{1100, 2300, 500, 2500} {
			p := s.policy.Pools[0]
			p.Buckets = slices.Clone(p.Buckets)
			p.Buckets[0].Capacity = capacity
			s.put(p)
			s.wantSpent(2400)
		}
		want(s, "101 is refused", s.acquire(budgeted(101, 0)).Shed != nil, true)
		want(s, "100 is refused", s.acquire(budgeted(100, 0)).Shed != nil, false)
	})
}

func TestACreditComesOffAllThatWasSpent(t *testing.T) {
	eachLedgerBudget(t, func(s *story) {
		s.spendOn("large", 2400)
		want(s, "returned", s.creditBudget(&CreditBucket{Tokens: 2100}).Returned, 2100)
		s.wantUsed(300)
		s.spendOn("large", 2400)
		want(s, "returned by a reset", s.creditBudget(&CreditBucket{Fill: true}).Returned, 2700)
		s.wantUsed(0)
	})
}
