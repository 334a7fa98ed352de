package simulate

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/admitd/admit/admission"
)

// jobUsage is a job's estimated costs, and the actual costs that its release reports.
type jobUsage struct {
	category string
	keys     admission.Keys
	// actualCost may be Absent.
	cost, actualCost   int64
	costs, actualCosts admission.Amounts
	// rateOnly means that it takes no slot.
	rateOnly bool
	// rides means that another job has paid for its shared call.
	rides bool
}

func (s *Stream) usage(keys admission.Keys) jobUsage {
	return jobUsage{s.Category, keys, s.Cost, s.ActualCost, s.Costs, s.ActualCosts, s.by != nil && s.by.kind == workSidecar, false}
}

func (j *job) usage() jobUsage {
	s, q := j.source.stream, j.recorded
	if q == nil {
		u := s.usage(j.keys)
		u.rides = j.rides()
		return u
	}
	return jobUsage{s.Category, j.keys, q.Cost, q.ActualCost, q.Costs, q.ActualCosts, q.Duration == admission.Absent, false}
}

// charge returns the tokens that the job takes from a bucket: the estimate at its grant, and the settled
// amount after its release.
func (u jobUsage) charge(b *admission.BucketPolicy) (estimate, settled int64) {
	if _, keyed := u.keys.Get(b.Key); (b.Key != "" && !keyed) || !u.appliesTo(b) || (b.Concurrent && u.rateOnly) {
		return 0, 0
	}
	if b.PerPermit && u.rides && b.Scope == admission.ScopePool {
		return 0, 0
	}
	if b.PerPermit {
		return 1, 1
	}
	estimate, settled = u.cost, u.settledCost()
	if n, ok := u.costs.Get(b.Meter); ok {
		estimate, settled = n, n
	}
	if n, ok := u.actualCosts.Get(b.Meter); ok {
		settled = n
	}
	if b.Concurrent {
		return estimate, estimate
	}
	return estimate, settled
}

// appliesTo reports whether a bucket applies to the job's category.
func (u jobUsage) appliesTo(b *admission.BucketPolicy) bool {
	return b.Categories == "" || b.Categories.Has(u.category)
}

// corrected reports whether the job's release reports an actual cost.
func (u jobUsage) corrected() bool { return u.actualCost != admission.Absent || u.actualCosts != "" }

// settledCost is what the job really costs.
func (u jobUsage) settledCost() int64 {
	if u.actualCost == admission.Absent {
		return u.cost
	}
	return u.actualCost
}

// keysOf returns the request keys of a job whose job.turn is n.
func (s *Stream) keysOf(n int64) admission.Keys {
	if len(s.keys) == 0 {
		return ""
	}
	values := make(map[string]string, len(s.keys))
	for name, v := range s.keys {
		values[name] = v.at(n)
	}
	return admission.NewKeys(values)
}

// at returns the n-th job's value, or "" if there are none.
func (v keyValues) at(n int64) string {
	switch {
	case v.count > 0:
		return fmt.Sprint(v.prefix, n%v.count+1)
	case len(v.list) > 0:
		return v.list[n%int64(len(v.list))]
	}
	return ""
}

// charge records the tokens that a grant takes from the buckets that tenants share. A shadow grant's tokens count as
// taken in the report, but not for bucket_bound, because the engine did not deduct them.
func (l *ledger) charge(u jobUsage, shadow bool) {
	for i := range l.policy.Buckets {
		if b := &l.policy.Buckets[i]; sharedByTenants(b) {
			estimate, settled := u.charge(b)
			l.taken[i] += estimate
			if estimate > 0 && !shadow {
				l.spend(i, u.keys, min(estimate, settled)) // a later refund counts as if those tokens were never spent
			}
		}
	}
}

// correct replaces a grant's estimates by what its release reported. A throttled job that reports no cost
// has spent nothing of a window or one_shot bucket.
func (l *ledger) correct(h *hold, op *admission.Release) {
	u := h.job.usage()
	unspent := op.Outcome == admission.OutcomeThrottled && op.ActualCost <= 0
	for _, cost := range op.ActualCosts.All() {
		unspent = unspent && cost == 0
	}
	for i := range l.policy.Buckets {
		b := &l.policy.Buckets[i]
		if !sharedByTenants(b) || b.Concurrent {
			continue
		}
		estimate, settled := u.charge(b)
		if unspent && b.Period == 0 {
			if !h.shadow {
				l.unspend(i, u.keys, min(estimate, settled), h.granted)
			}
			settled = 0
		}
		l.taken[i] += settled - estimate
	}
}

// returnHeld returns an ended permit's tokens to the concurrent buckets that tenants share.
func (l *ledger) returnHeld(h *hold) {
	u := h.job.usage()
	l.countHeld(u, -1)
	for i := range l.policy.Buckets {
		if b := &l.policy.Buckets[i]; b.Concurrent && sharedByTenants(b) && !h.shadow {
			n, _ := u.charge(b)
			l.unspend(i, u.keys, n, h.granted)
		}
	}
}

// countHeld adds a permit's tokens to the held count of each concurrent bucket, or subtracts them if sign
// is -1.
func (l *ledger) countHeld(u jobUsage, sign int64) {
	for i := range l.policy.Buckets {
		if b, own := &l.policy.Buckets[i], &l.buckets[i]; b.Concurrent {
			n, _ := u.charge(b)
			own.heldSeconds, own.countedAt = own.heldUntil(l.run.now), l.run.now
			own.held += sign * n
		}
	}
}

func (b *poolBucket) heldUntil(now admission.Instant) float64 {
	return b.heldSeconds + float64(b.held)*now.Sub(b.countedAt).Seconds()
}

// meanHeld returns how many tokens of the i-th bucket the permits held, on average over the run.
func (l *ledger) meanHeld(i int) float64 {
	return l.buckets[i].heldUntil(l.run.now) / time.Duration(l.run.now).Seconds()
}

// amount returns the size of a job of that duration in the pool's fairness unit: 1, its cost (at least 1) or its
// slot-seconds.
func (l *ledger) amount(s *Stream, work time.Duration) float64 {
	switch l.policy.Fairness.Unit {
	case admission.UnitCost:
		return float64(max(s.usage("").settledCost(), 1))
	case admission.UnitTime:
		return work.Seconds()
	}
	return 1
}

// take adds n, which may be negative, to the source's live permits. Shadow permits count against no cap.
func (s *source) take(n int64, shadow bool) {
	s.slotSeconds, s.countedAt = s.slotTime(), s.lane.ledger.run.now
	s.active += n
	if !shadow {
		s.want.take(n)
	}
}

// slotTime is for how many seconds the source has held slots.
func (s *source) slotTime() float64 {
	return s.slotSeconds + float64(s.active)*s.lane.ledger.run.now.Sub(s.countedAt).Seconds()
}

// cost is what the source's grants really cost.
func (s *source) cost() float64 { return s.settled }

// total adds a quantity over sources.
func total(sources []*source, quantity func(*source) float64) float64 {
	sum := 0.0
	for _, s := range sources {
		sum += quantity(s)
	}
	return sum
}

// shareOf returns a measure of the selected sources' fraction of a quantity's total in the selected pool, or
// else in all pools.
func shareOf(quantity func(*source) float64) func(*run, selector) float64 {
	return func(r *run, of selector) float64 {
		return total(r.picked(of), quantity) / total(r.picked(selector{pool: of.pool}), quantity) // NaN if the total is 0
	}
}

// slotUse is the fraction of max_active that was held, over the whole run.
func slotUse(r *run, of selector) float64 {
	held, slots := 0.0, int64(0)
	for _, l := range r.ledgers {
		if l.policy.MaxActive > 0 && cmp.Or(of.pool, l.name) == l.name {
			held += total(r.picked(selector{pool: l.name}), (*source).slotTime)
			slots += l.policy.MaxActive
		}
	}
	return held / (float64(slots) * time.Duration(r.now).Seconds()) // NaN without a max_active
}

// grantedPart is the fraction of jobs that were granted at least once.
func grantedPart(r *run, of selector) float64 {
	return r.sum(of, func(s *source) int64 { return s.started }) / r.sum(of, func(s *source) int64 { return s.jobs })
}

// noteLimits keeps the lowest levels that the grants of a stream with report_limits saw.
func (r *run) noteLimits(j *job) {
	s := j.source
	if !s.stream.ReportLimits {
		return
	}
	for _, l := range r.state.GrantLevels(r.now, j.acquire()) {
		if least, seen := s.remaining[l.Bucket]; !seen || l.Left < least {
			s.remaining[l.Bucket] = l.Left
		}
	}
}

func leastRemaining(r *run, of selector) float64 {
	least := math.NaN()
	for _, s := range r.picked(of) {
		if n, seen := s.remaining[of.bucket]; seen && (math.IsNaN(least) || float64(n) < least) {
			least = float64(n)
		}
	}
	return least
}
