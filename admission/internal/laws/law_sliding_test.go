package laws

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/seeds"
)

// spanCount counts a sliding scarce bucket as a provider would: from the times of the grants, and without asking
// the engine. Every run with such a bucket has one, so every law checks the bound.
type spanCount map[string][]*spending

// spending is tokens that were spent at a time, or credited if they are negative.
type spending struct {
	at     time.Duration
	tokens int64
}

// book adds tokens to the count of a stream's bucket, and returns their entry and the sum of the last period.
func (r *run) book(s *stream, tokens int64) (entry *spending, inSpan int64) {
	b, holder := r.pool.Buckets[0], r.holder(s)
	entry = &spending{r.now, tokens}
	r.spans[holder] = append(slices.DeleteFunc(r.spans[holder], func(e *spending) bool { return r.now-e.at >= b.Period }), entry)
	for _, e := range r.spans[holder] {
		inSpan += e.tokens
	}
	return entry, inSpan
}

func (r *run) holder(s *stream) string {
	if r.pool.Buckets[0].AllTenants {
		return s.host
	}
	return map[admission.Scope]string{admission.ScopeTenant: s.tenant, admission.ScopeKey: s.tenant + "/" + s.user}[r.pool.Buckets[0].Scope]
}

// checkSpan books a grant, and fails the trial if the span that ends with it has more than the capacity.
func (r *run) checkSpan(s *stream, tokens int64) *spending {
	entry, inSpan := r.book(s, tokens)
	if b := r.pool.Buckets[0]; tokens > 0 && inSpan > b.Capacity && r.trial.breach == nil {
		r.trial.breach = fmt.Errorf("a grant to %s at %v makes %d tokens in %v, of %d", s.name, r.now, inSpan, b.Period, b.Capacity)
	}
	return entry
}

// A sliding bucket grants at most its capacity in any span of its period, whatever callers report and
// operators do. Refunds and credits make room, and overspends take it.
func TestSlidingLimitHolds(t *testing.T) { checkLaw(t, 25, slidingLimitHolds) }

func slidingLimitHolds(t *trial) error {
	w := drawTokenWorld(t, pick(t, admission.ScopePool, admission.ScopeTenant, admission.ScopeKey))
	b := w.bucket()
	b.Capacity = pick[int64](t, capacity, 5*capacity) // the larger one has too many grants for a record each
	b.Refill, b.Period, b.Sliding = 0, time.Duration(b.Capacity/refill)*time.Second, true
	modes := w.allModes()
	if b.Scope == admission.ScopeKey { // which does not charge a Take's tenant
		modes = []mode{wait, due, try}
	}
	w.addCrowd(high, modes, smallSizes)
	second := w.addStream("second", pick(t, high, low), modes, allSizes)
	second.tenant = pick(t, second.tenant, "ann")
	w.addPolls(w.streams, anyFilter...)
	t.kind = w.resource()
	w.noteWorld()

	r := w.start()
	t.option("feedback", 1, func(random *rand.Rand) {
		r.report = func(s *stream, grant *spending, op *admission.Release) { r.drawReport(random, s, grant, op) }
	})
	for _, e := range slidingEvents {
		t.option(e.name, 2, func(random *rand.Rand) {
			for range 3 {
				r.after(time.Duration(random.Int64N(int64(measured))), func() { e.do(r, random) })
			}
		})
	}
	if r.runUntil(warmUp + measured); r.grants == 0 && !t.dryRun {
		return fmt.Errorf("nothing was granted")
	}
	return nil
}

// drawReport fills in a release, and corrects the count by what it reports.
func (r *run) drawReport(random *rand.Rand, s *stream, grant *spending, op *admission.Release) {
	b := r.pool.Buckets[0]
	switch random.IntN(12) {
	case 0:
		op.Outcome, grant.tokens = admission.OutcomeNotStarted, 0
	case 1: // the call reached the provider, so it counts
		op.Outcome, op.Unbilled = admission.OutcomeFailed, true
	case 2:
		op.Outcome, op.RetryAfter = admission.OutcomeThrottled, time.Second
	case 3:
		op.Observed = admission.NewAmounts(map[string]int64{scarce: random.Int64N(b.Capacity)})
	case 4, 5, 6:
		if b.PerPermit {
			return
		}
		estimate := r.world.tokens(s)
		actual := random.Int64N(2*estimate + 1)
		if op.ActualCost = actual; b.Meter != "" {
			op.ActualCosts = admission.NewAmounts(map[string]int64{b.Meter: actual})
		}
		grant.tokens = min(estimate, actual)
		r.book(s, max(actual-estimate, 0))
	}
}

// slidingEvents are what an operator does to the bucket during a run.
var slidingEvents = []struct {
	name string
	do   func(*run, *rand.Rand)
}{
	{"restore", func(r *run, _ *rand.Rand) { r.restore() }},
	{"new numbers", func(r *run, random *rand.Rand) {
		for _, s := range r.world.streams {
			r.book(s, 0) // a longer period does not count again what has left the span
		}
		r.edit(func(p *admission.PoolPolicy) {
			p.Buckets[0].Capacity = pick[int64](random, capacity, 2*capacity, 5*capacity)
			p.Buckets[0].Period = pick(random, 3*time.Second, 8*time.Second, 40*time.Second)
		})
	}},
	{"credit", func(r *run, random *rand.Rand) {
		s, tokens := pick(random, r.world.streams...), 1+random.Int64N(capacity/2)
		r.book(s, -tokens)
		r.credit(s, admission.CreditBucket{Tokens: tokens})
	}},
	{"reset", func(r *run, random *rand.Rand) {
		s := pick(random, r.world.streams...)
		delete(r.spans, r.holder(s))
		r.credit(s, admission.CreditBucket{Fill: true})
	}},
}

func (r *run) credit(s *stream, op admission.CreditBucket) {
	op.Pool, op.Bucket = poolName, scarce
	switch r.pool.Buckets[0].Scope {
	case admission.ScopeKey:
		op.Tenant, op.Key = s.tenant, s.user
	case admission.ScopeTenant:
		op.Tenant = s.tenant
	}
	r.must(r.log(&op).(*admission.CreditResult).Err)
}

// A caller that comes back after retry_after is granted, and has waited at most a 64th of the period too long.
func TestSlidingRetryTimesUseTheLimit(t *testing.T) {
	const period, periods = 10 * time.Second, 6
	for _, scope := range []admission.Scope{admission.ScopePool, admission.ScopeTenant, admission.ScopeKey} {
		for size, mayBeLate := range map[int]time.Duration{1: 0, 10: 0, 65: 0, 1000: period / 64} {
			b := admission.BucketPolicy{Name: scarce, Scope: scope, Capacity: int64(size), Period: period, Sliding: true}
			if scope == admission.ScopeKey {
				b.Key = "user"
			}
			l := newLeader(newTrial(1, nil), admission.PoolPolicy{Name: poolName, Buckets: []admission.BucketPolicy{b}})
			s, random := &stream{tenant: "ann", user: "ann", cost: 1, rateOnly: true}, rand.New(rand.NewPCG(seeds.First(), 0))
			ask := func() (shed *admission.Shed) {
				l.acquire(s.request(""), func(result *admission.AcquireResult) { shed = result.Decision.Shed })
				return shed
			}
			var grants []time.Duration
			for len(grants) < size*periods {
				shed := ask()
				if shed != nil {
					if l.runUntil(l.now + shed.RetryAfter); ask() != nil {
						t.Fatalf("%+v: refused again at %v, after a retry_after of %v", b, l.now, shed.RetryAfter)
					}
				}
				if grants = append(grants, l.now); len(grants) > size {
					gap := l.now - grants[len(grants)-1-size]
					if gap < period || shed != nil && gap > period+mayBeLate+time.Millisecond {
						t.Fatalf("%+v: the grant at %v is %v after the one whose token it takes", b, l.now, gap)
					}
				}
				l.runUntil(l.now + time.Duration(random.Int64N(int64(period)/int64(size))))
			}
			if most := (period + mayBeLate + time.Millisecond) * periods; l.now > most {
				t.Errorf("%+v: %d times the capacity took %v, want at most %v", b, periods, l.now, most)
			}
		}
	}
}
