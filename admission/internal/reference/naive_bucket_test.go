package reference

import (
	"math/big"
	"time"

	"github.com/admitd/admit/admission"
)

// naiveBucket knows, as an exact fraction, what was missing from a bucket at an
// instant.
type naiveBucket struct {
	missing *big.Rat
	at      admission.Instant
	// lent is what sidecars hold beside that.
	lent int64
	// lows are the lowest that missing has been since each grant, by fence.
	lows map[int64]*big.Rat
	// mostUsed is how high earlier capacities of a one_shot bucket, or earlier plans, let usage go.
	mostUsed int64
	// excess is what a fixed allowance has spent beyond that, or beyond a debt of one capacity.
	excess int64
	// spent is all that counts in a sliding bucket, oldest first, and gone what has stopped counting. Their
	// missing is 0.
	spent, gone []naiveSpending
	// holders are the permits that hold tokens of a concurrent bucket.
	holders []*naivePermit
	// window counts the boundaries that it has passed.
	window int

	pausedUntil admission.Instant
	byHand      bool
	throttles   uint
	// byLane has the pauses that stop only a lane and those below it, and no refill.
	byLane map[*naiveLane]*naiveBucket
	// learned is nil until an adaptive bucket has seen a release.
	learned *naiveLearned

	// lastMissing is the result of missingAt for lastRefill. It is asked for the same one most of the time.
	lastRefill  naiveRefill
	lastMissing *big.Rat
}

func newNaiveBucket() *naiveBucket {
	return &naiveBucket{missing: new(big.Rat), lows: map[int64]*big.Rat{}, byLane: map[*naiveLane]*naiveBucket{}}
}

// naiveTerms is a bucket's policy as it holds for one tenant.
type naiveTerms struct {
	capacity, refill    int64
	period              time.Duration
	blocked, oneShot    bool
	calendar            *naiveCalendar // nil without a window
	sliding, concurrent bool
	// adaptiveMin is 0 unless it is adaptive. shared is sharedByAll.
	adaptiveMin int64
	shared      bool
	// ofKey means that the capacity is that of one key.
	ofKey bool
}

// sharedByAll reports whether every tenant takes from the same tokens.
func sharedByAll(b admission.BucketPolicy) bool {
	return b.Scope == admission.ScopePool || b.AllTenants
}

// bucketTerms are the terms of the pool's i-th bucket for a tenant.
func (p *naivePool) bucketTerms(i int, tenant string) naiveTerms {
	b := p.policy.Buckets[i]
	terms := naiveTerms{b.Capacity, b.Refill, b.Period, b.Blocked, b.OneShot, p.calendar(b), b.Sliding, b.Concurrent, b.AdaptiveMin, sharedByAll(b), false}
	if b.Scope != admission.ScopeTenant {
		return terms
	}
	o, ok := p.terms(tenant).Buckets[b.Name]
	if !ok || p.misfit(b.Name, o) != fits {
		o = admission.BucketOverride{}
	}
	terms.capacity = orElse(o.Capacity, terms.capacity)
	terms.refill = orElse(o.Refill, terms.refill)
	terms.period = orElse(o.Period, terms.period)
	terms.blocked = o.Blocked || b.Blocked && o.Capacity == 0
	if b.OneShot && !terms.blocked {
		period := p.period(tenant, b.Name)
		terms.capacity += period.TopUp - period.Refunded
	}
	return terms
}

func (terms naiveTerms) refills() bool { return terms.refill > 0 && !terms.oneShot || terms.sliding }

// fixed reports whether a bucket has an allowance instead of a refill.
func (terms naiveTerms) fixed() bool { return terms.oneShot || terms.calendar != nil }

func rat(v int64) *big.Rat { return new(big.Rat).SetInt64(v) }

// missingAt is what is missing at an instant: nothing comes back in a pause.
func (b *naiveBucket) missingAt(terms naiveTerms, at admission.Instant) *big.Rat {
	if terms.sliding {
		return rat(b.inSpan(terms, at))
	}
	if terms.calendar != nil && at >= terms.calendar.endsAt {
		return new(big.Rat)
	}
	if counted := b.countedExcess(terms); counted > 0 {
		return new(big.Rat).Add(b.missing, rat(counted))
	}
	elapsed := at.Sub(max(b.at, b.pausedUntil))
	if b.byHand || elapsed <= 0 || b.missing.Sign() == 0 || !terms.refills() {
		return b.missing
	}
	if of := (naiveRefill{b.missing, elapsed, terms.period, terms.refill}); of != b.lastRefill {
		back := rat(int64(elapsed))
		back.Mul(back, rat(terms.refill)).Quo(back, rat(int64(terms.period)))
		b.lastRefill, b.lastMissing = of, positive(back.Sub(b.missing, back))
	}
	return b.lastMissing
}

// naiveRefill is all that missingAt depends on. Fractions are never changed in place.
type naiveRefill struct {
	missing         *big.Rat
	elapsed, period time.Duration
	refill          int64
}

func positive(r *big.Rat) *big.Rat {
	if r.Sign() < 0 {
		return new(big.Rat)
	}
	return r
}

// ceil is the least integer that is not below r.
func ceil(r *big.Rat) int64 {
	if r.IsInt() {
		return r.Num().Int64()
	}
	q, m := new(big.Int).DivMod(r.Num(), r.Denom(), new(big.Int))
	if m.Sign() > 0 {
		q.Add(q, big.NewInt(1))
	}
	return q.Int64()
}

// used are the whole tokens missing, or lent.
func (b *naiveBucket) used(terms naiveTerms, at admission.Instant) int64 {
	return ceil(b.missingAt(terms, at)) + b.lent
}

// allUsed adds the excess, which ends with its window.
func (b *naiveBucket) allUsed(terms naiveTerms, at admission.Instant) int64 {
	if used := b.used(terms, at); used > 0 {
		return used + b.excess - b.countedExcess(terms)
	}
	return 0
}

// beyondExcess takes returned tokens off the excess first, and returns the rest.
func (b *naiveBucket) beyondExcess(returned int64) int64 {
	off := min(returned, b.excess)
	b.excess -= off
	return returned - off
}

func (b *naiveBucket) settle(terms naiveTerms, at admission.Instant) {
	if terms.sliding {
		b.slide(terms, at)
		return
	}
	b.missing, b.excess, b.at = b.missingAt(terms, at), b.excess-b.countedExcess(terms), at
	if b.missing.Sign() == 0 {
		b.excess = 0
	}
	for fence, low := range b.lows {
		b.lows[fence] = lesser(low, b.missing)
	}
}

// take takes tokens out, or with a negative amount puts them back.
func (b *naiveBucket) take(terms naiveTerms, at admission.Instant, amount int64) {
	b.settle(terms, at)
	if terms.sliding {
		b.spend(at, amount)
		return
	}
	if amount < 0 {
		amount = -b.beyondExcess(-amount)
	}
	b.missing = positive(new(big.Rat).Add(b.missing, rat(amount)))
}

// overspend takes out what was not asked for: no more whole tokens than make a
// debt of one capacity.
func (b *naiveBucket) overspend(terms naiveTerms, at admission.Instant, amount int64) {
	room := max(2*terms.capacity, b.mostUsed) - b.used(terms, at)
	if terms.sliding {
		room = amount
	}
	counted := min(amount, max(room, 0))
	if b.take(terms, at, counted); terms.fixed() && b.used(terms, at) > 0 {
		b.excess += amount - counted
	}
}

// endLoan has what a sidecar held missing, as far as the bucket may owe it.
func (b *naiveBucket) endLoan(terms naiveTerms, at admission.Instant, amount int64) {
	b.lent -= amount
	b.take(terms, at, amount)
	if most := rat(max(max(2*terms.capacity, b.mostUsed)-b.lent, 0)); terms.capacity > 0 && !terms.sliding && b.missing.Cmp(most) > 0 {
		b.missing = most
	}
}

// change goes on under new terms: what was used stays used, but no more than
// fits where the capacity was lowered; a part of a token is rounded down to what
// the new period can express.
func (b *naiveBucket) change(old, now naiveTerms, at admission.Instant, keepDebt bool) {
	b.settle(old, at)
	b.keepLimit(now, at)
	if excess := b.excess; now.capacity > 0 {
		if b.excess = 0; now.fixed() && excess > 0 {
			defer b.overspend(now, at, excess)
		}
	}
	switch {
	case now.concurrent:
		return
	case now.sliding:
		b.startSliding(old, now, at)
		return
	case old.sliding:
		old = b.stopSliding(old, at)
	}
	if now.period != old.period {
		for fence, low := range b.lows {
			b.lows[fence] = new(big.Rat).SetInt(new(big.Int).Quo(low.Num(), low.Denom()))
		}
	}
	keeps := keepDebt || now.fixed() || old.fixed() && now.capacity == 0
	if used := b.used(old, at); keeps && used > 0 {
		b.mostUsed = max(b.mostUsed, 2*old.capacity, used)
	}
	if now.capacity == 0 { // blocked, without numbers
		b.missing = rat(ceil(b.missing))
		return
	}
	lowered := !keeps && (2*now.capacity < max(2*old.capacity, b.mostUsed) || old.capacity == 0)
	if !keeps {
		b.mostUsed = 0
	}
	if limit := rat(max(now.capacity-b.lent, 0)); lowered && b.missing.Cmp(limit) > 0 {
		b.missing = limit
		return
	}
	whole := rat(ceil(b.missing))
	back := new(big.Rat).Sub(whole, b.missing)
	back.Mul(back, rat(int64(now.period)))
	floor := new(big.Int).Quo(back.Num(), back.Denom())
	if now.period > 0 {
		b.missing = whole.Sub(whole, new(big.Rat).SetFrac(floor, big.NewInt(int64(now.period))))
	} else {
		b.missing = whole
	}
}

// boundDebt leaves a debt of one period's refill at most.
func (b *naiveBucket) boundDebt(terms naiveTerms) {
	b.mostUsed = 0
	b.missing = lesser(b.missing, rat(max(min(terms.capacity+terms.refill, 2*terms.capacity)-b.lent, 0)))
}

func (b *naiveBucket) paused(at admission.Instant) bool { return b.byHand || b.pausedUntil > at }

// hold pauses a bucket by hand, or lifts every pause.
func (b *naiveBucket) hold(terms naiveTerms, at admission.Instant, resume bool) {
	b.settle(terms, at)
	b.byHand = !resume
	if resume {
		clear(b.byLane)
		b.pausedUntil, b.throttles = min(b.pausedUntil, at), 0
	}
}

// throttle pauses a bucket because its provider said so. Where it does not say
// for how long, a report counts once for each pause.
func (b *naiveBucket) throttle(terms naiveTerms, at admission.Instant, retryAfter, maxPause time.Duration) {
	b.settle(terms, at)
	b.written(at)
	if at >= b.pausedUntil.Add(orElse(terms.period, time.Minute)) {
		b.throttles = 0
	}
	if retryAfter == admission.Absent {
		if at < b.pausedUntil {
			return
		}
		if retryAfter = maxPause; b.throttles <= 20 {
			retryAfter = time.Second << b.throttles
		}
		if terms.shared {
			retryAfter = min(retryAfter, 8*time.Second)
		}
		b.throttles++
	}
	b.pausedUntil = max(b.pausedUntil, at.Add(min(retryAfter, maxPause)))
}

// forgottenAt is from when on a bucket is like one that nobody used.
func (b *naiveBucket) forgottenAt(terms naiveTerms, at admission.Instant) (when admission.Instant, ok bool) {
	if b.throttles > 0 {
		when = b.pausedUntil.Add(orElse(terms.period, time.Minute))
	}
	if b.learnedAt(terms, at) != nil {
		when = max(when, b.forgetsAt())
	}
	if b.lent > 0 {
		return 0, false
	}
	if when = max(when, b.pausedUntil); b.missingAt(terms, at).Sign() == 0 {
		return when, true
	}
	wait := b.wait(terms, at, terms.capacity, 0)
	return max(when, at.Add(wait)), wait != admission.Absent
}

// wait is the least time after which as many tokens as asked for can be taken
// and the reserve stays, or Absent if time alone does not do it.
func (b *naiveBucket) wait(terms naiveTerms, at admission.Instant, asked, reserve int64) time.Duration {
	if b.byHand || asked+reserve > terms.capacity {
		return admission.Absent
	}
	pause := max(0, b.pausedUntil.Sub(at))
	missing := b.missingAt(terms, at)
	lack := new(big.Rat).Sub(missing, rat(terms.capacity-reserve-asked-b.lent))
	if lack.Sign() <= 0 {
		return pause
	}
	if terms.calendar != nil && lack.Cmp(missing) <= 0 {
		return max(pause, terms.calendar.endsAt.Sub(at))
	}
	if !terms.refills() || lack.Cmp(missing) > 0 {
		return admission.Absent
	}
	if terms.sliding {
		return max(pause, b.stillSpent(terms, at)[ceil(lack)-1].at.Add(terms.period).Sub(at))
	}
	lack.Mul(lack, rat(int64(terms.period))).Quo(lack, rat(terms.refill))
	return pause + time.Duration(ceil(lack))
}
