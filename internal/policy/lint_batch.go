package policy

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file finds bucket settings that reduce a batch lane's throughput. A batch is cut to the tokens that each COST
// bucket has at that moment, and does not wait for more. lint_batch_test.go measures each mistake and its fix.

func hasBatches(lane admission.LanePolicy) bool { return lane.Batch.Size > 0 }

// batches reports at most one warning for each bucket that charges a batch lane.
func (l *linter) batches() {
	for i, b := range l.pool.Buckets {
		for rank, lane := range l.pool.Lanes {
			if !hasBatches(lane) || !l.charges(b, l.pool.Lanes[rank:rank+1]) {
				continue
			}
			if field, message := l.batchMistake(i, rank); message != "" {
				l.say(field, message)
				break
			}
		}
	}
}

// batchMistake returns the field of the i-th bucket that hurts the batches of the lane at index rank, and a
// suggested fix. The message is empty if there is no such field.
func (l *linter) batchMistake(i, rank int) (field, message string) {
	b, lane, at := l.pool.Buckets[i], l.pool.Lanes[rank], fmt.Sprintf("%s.buckets[%d]", l.at, i)
	switch {
	case lane.Batch.Shared && b.Scope != admission.ScopePool: // other jobs fill the call
	case b.Scope == admission.ScopeKey:
		// Without categories, the key may be meant only for the jobs of other lanes.
		if b.Categories != "" || len(l.pool.Lanes) == 1 {
			return at + ".key", fmt.Sprintf("jobs with keys[%s] are never batched, so lane %q makes one call for each; "+
				"schedule its jobs without keys, and remove bucket %q or limit its categories to other lanes", b.Key, lane.Name, b.Name)
		}
	case b.PerPermit || b.Meter != "" || b.Concurrent || b.OneShot || b.Blocked:
	case b.Scope == admission.ScopeTenant:
		return l.tinyBatches(at, b, rank)
	case l.stated.GetBuckets()[i].GetCharge() == admitv1.Bucket_CHARGE_UNSPECIFIED && l.looksLikeCalls(b, lane):
		return at + ".charge", fmt.Sprintf("is unset, so bucket %q, with capacity %d, counts each job of lane %q, not each batch of %d; "+
			"set charge: PERMIT if it limits calls, or charge: COST to confirm", b.Name, b.Capacity, lane.Name, lane.Batch.Size)
	}
	return "", ""
}

// callLimits returns the refilling or sliding POOL buckets that limit how often the lane starts a batch.
func (l *linter) callLimits(lane admission.LanePolicy) []admission.BucketPolicy {
	return slices.DeleteFunc(slices.Clone(l.pool.Buckets), func(b admission.BucketPolicy) bool {
		return b.Scope != admission.ScopePool || !b.PerPermit || b.Period == 0 || !l.charges(b, []admission.LanePolicy{lane})
	})
}

// looksLikeCalls reports whether b, a POOL bucket that counts jobs, was probably meant to count calls (batches). If the
// lane has no call limit, that is assumed of any bucket with a period or with a capacity below ten batches. Otherwise
// b's capacity must be below one batch, and no larger than that of any call limit.
func (l *linter) looksLikeCalls(b admission.BucketPolicy, lane admission.LanePolicy) bool {
	calls := l.callLimits(lane)
	if len(calls) == 0 {
		return b.Period > 0 || b.Capacity < 10*lane.Batch.Size
	}
	smaller := func(c admission.BucketPolicy) bool { return c.Capacity < b.Capacity }
	return b.Capacity < lane.Batch.Size && !slices.ContainsFunc(calls, smaller)
}

// tinyBatches finds a TENANT bucket setting that makes a tenant waste the pool's calls on batches of a few jobs. It
// looks at the bucket itself, the plans and the overrides, and returns the first such field with a suggested fix.
func (l *linter) tinyBatches(at string, b admission.BucketPolicy, rank int) (field, message string) {
	lane := l.pool.Lanes[rank]
	if b.Period == 0 {
		return "", "" // a window returns all its tokens at once
	}
	calls := 0.0 // the lane's tightest call limit, per second
	for _, c := range l.callLimits(lane) {
		calls = min(cmp.Or(calls, perSecond(c)), perSecond(c))
	}
	if calls == 0 && l.pool.MaxActive == 0 {
		return "", "" // small batches take nothing from other tenants
	}
	size := lane.Batch.Size
	settings := l.settingsOf(at, b)
	for _, s := range settings {
		var cause string
		switch {
		// Assume that the tenant competes with one other, and so gets half of the calls. With only max_active, the call
		// rate is unknown, so assume one call a second.
		case s.Refill > 0 && perSecond(s.BucketPolicy) < float64(size)*cmp.Or(calls/2, 1):
			field, cause = s.at+".refill", fmt.Sprintf("at %d per %s, a tenant with a backlog takes a call as soon as it has one token", s.Refill, Short(s.Period))
		case s.Capacity < size/4:
			field, cause = s.at+".capacity", fmt.Sprintf("at %d, a tenant takes a call for every few jobs", s.Capacity)
		default:
			continue
		}
		// The suggested fix is a sliding bucket with the same rate, whose tokens return a whole batch at a time.
		// Its capacity is at least the current one, which matters for a daily quota. Its period is rounded up, so
		// that it does not raise the rate.
		burst := max(size, s.Capacity)
		seconds := math.Ceil(float64(burst) * s.Period.Seconds() / float64(cmp.Or(s.Refill, s.Capacity)))
		if seconds > maxSuggestedPeriod.Seconds() {
			continue
		}
		period := Short(time.Duration(seconds) * time.Second)
		message = fmt.Sprintf("%s, so lane %q spends calls on batches far below %d; "+
			"for the same rate in full batches, give bucket %q sliding: true, period: %s and no refill, and set this capacity to %d",
			cause, lane.Name, size, b.Name, period, max(burst, int64(seconds*perSecond(s.BucketPolicy))))
		if slices.ContainsFunc(settings, func(other bucketSetting) bool { return other.at != s.at }) {
			message += "; set its other capacities to what those tenants may send in " + period
		}
		if rank > 0 && l.charges(b, l.pool.Lanes[:rank]) {
			message += "; limit its categories to this lane, or higher lanes wait for up to " + period
		}
		return field, message
	}
	return "", ""
}

// maxSuggestedPeriod suppresses the warning for rates that are too low to fill a batch in any useful time.
const maxSuggestedPeriod = 30 * 24 * time.Hour

// bucketSetting is a TENANT bucket with the defaults, a plan or an override applied. at is the path of the field that
// sets it.
type bucketSetting struct {
	admission.BucketPolicy
	at string
}

// settingsOf returns the variants of the TENANT bucket b, whose path is at: for the defaults (unless there is a
// default_plan), for each plan, and for each override that sets it. It omits those that block the bucket.
func (l *linter) settingsOf(at string, b admission.BucketPolicy) (all []bucketSetting) {
	add := func(at string, t admission.TenantPolicy) {
		o, s := l.pool.Settings(t).Buckets[b.Name], bucketSetting{b, at}
		s.Capacity, s.Refill, s.Period = cmp.Or(o.Capacity, b.Capacity), cmp.Or(o.Refill, b.Refill), cmp.Or(o.Period, b.Period)
		if !o.Blocked {
			all = append(all, s)
		}
	}
	if l.pool.DefaultPlan == "" {
		add(at, admission.TenantPolicy{})
	}
	for _, name := range slices.Sorted(maps.Keys(l.pool.Plans)) {
		field := at
		if _, set := l.pool.Plans[name].Buckets[b.Name]; set {
			field = fmt.Sprintf("%s.tenants.plans[%s].buckets[%s]", l.at, name, b.Name)
		}
		add(field, admission.TenantPolicy{Plan: name})
	}
	for i, t := range l.pool.Overrides {
		if _, set := t.Buckets[b.Name]; set {
			add(fmt.Sprintf("%s.tenants.overrides[%d].buckets[%s]", l.at, i, b.Name), t)
		}
	}
	return all
}

// perSecond returns the sustained rate of a refilling or sliding bucket.
func perSecond(b admission.BucketPolicy) float64 {
	return float64(cmp.Or(b.Refill, b.Capacity)) / b.Period.Seconds()
}

// lingerForToken reports whether each of the lanes lingers for at least the interval between a bucket's calls. Such lanes
// get the next token soon enough, and a token that is left for them would only lower the rate of the others.
func lingerForToken(lanes []admission.LanePolicy, b admission.BucketPolicy) bool {
	perPeriod := b.Refill
	if b.Sliding {
		perPeriod = b.Capacity
	}
	if !b.PerPermit || perPeriod == 0 {
		return false
	}
	interval := b.Period / time.Duration(perPeriod)
	return !slices.ContainsFunc(lanes, func(lane admission.LanePolicy) bool { return lane.Batch.Linger == 0 || lane.Batch.Linger < interval })
}
