package reference

import (
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// naiveLearned is what an adaptive bucket has learned, by the rules of admission/DESIGN.md.
type naiveLearned struct {
	limit, previous int64
	changedAt       admission.Instant
	cause           admission.LimitCause
	// usedAt is when a permit last held it, and writtenAt also when anything else last reached it.
	usedAt, writtenAt admission.Instant

	// sixteenths is growth that is not a whole token yet.
	stress, sixteenths int64
	// fullAt and correctedAt count the grants until it was last full, and until a quarter had been cut.
	fullAt, correctedAt, cutSince int64

	scores     map[string]int64
	trust      int64
	trustUntil admission.Instant
	// firstCutBy is the tenant that ended the doubling, until that cut is settled.
	firstCutBy      string
	firstCutSettled bool

	// failures counts the signals at the lowest limit, of which the last came after failedAt grants.
	failures, failedAt int64
	deadBy             admission.LimitCause
}

// naiveEnd is a call that ends, as one bucket sees it.
type naiveEnd struct {
	said                         admission.LimitCause
	fence, grants, charge, inUse int64
	at                           admission.Instant
	tenant                       string
	held                         time.Duration
}

// learnedAt is nil if the bucket has seen no release, or was unused for an hour.
func (b *naiveBucket) learnedAt(terms naiveTerms, at admission.Instant) *naiveLearned {
	if b.learned == nil || !terms.shared && b.missing.Sign() == 0 && at >= b.forgetsAt() {
		return nil
	}
	return b.learned
}

func (b *naiveBucket) forgetsAt() admission.Instant {
	return max(b.learned.usedAt, b.pausedUntil).Add(time.Hour)
}

func (terms naiveTerms) lowest() int64 { return min(terms.adaptiveMin, terms.capacity) }

// limited gives the terms the capacity that is in force for a charge.
func (b *naiveBucket) limited(terms naiveTerms, charge int64, at admission.Instant) naiveTerms {
	if terms.adaptiveMin == 0 {
		return terms
	}
	limit := terms.adaptiveMin
	if l := b.learnedAt(terms, at); l != nil && l.deadBy != 0 {
		limit = 1
	} else if l != nil {
		limit = l.limit
	}
	terms.capacity = min(max(limit, charge), terms.capacity)
	return terms
}

func (b *naiveBucket) adaptiveStatus(terms naiveTerms, at admission.Instant) (s admission.AdaptiveLimit) {
	if terms.adaptiveMin == 0 {
		return s
	}
	s.Limit, s.Min, s.Max = terms.lowest(), terms.lowest(), terms.capacity
	if l := b.learnedAt(terms, at); l != nil {
		if s.Limit = l.limit; l.cause != 0 {
			s.Cause, s.Previous, s.ChangedAgo = l.cause, l.previous, at.Sub(l.changedAt)
		}
	}
	return s
}

// written notes a grant or a release that reaches the bucket, perhaps without holding any of it.
func (b *naiveBucket) written(at admission.Instant) {
	if b.learned != nil {
		b.learned.writtenAt = at
	}
}

// ageLimits begins a log entry: it forgets the limits that were unused for too long.
func (n *naive) ageLimits(p *naivePool) {
	for i := range p.policy.Buckets {
		for _, b := range p.allOf(i) {
			if b.learned = b.learnedAt(p.bucketTerms(i, ""), n.t); b.learned != nil && b.missing.Sign() > 0 {
				b.learned.usedAt, b.learned.writtenAt = n.t, n.t
			}
		}
	}
}

// keepLimit carries a limit over to new terms.
func (b *naiveBucket) keepLimit(terms naiveTerms, at admission.Instant) {
	if terms.adaptiveMin == 0 {
		b.learned = nil
	} else if b.learned != nil {
		b.learned.move(b.learned.limit, terms, admission.CausePolicy, at)
	}
}

// noteNewBuckets records how many grants came before each bucket of a new policy.
func (n *naive) noteNewBuckets(old, now *naivePool) {
	now.grantsBefore = map[string]int64{}
	for _, b := range now.policy.Buckets {
		now.grantsBefore[b.Name] = n.grants
		if slices.ContainsFunc(old.policy.Buckets, func(was admission.BucketPolicy) bool {
			return was.Name == b.Name && was.Scope == b.Scope && was.Key == b.Key && was.Concurrent == b.Concurrent && was.AllTenants == b.AllTenants
		}) {
			now.grantsBefore[b.Name] = old.grantsBefore[b.Name]
		}
	}
}

// holding is what the permit, or its part of a batch, holds of a bucket.
func (p *naivePermit) holding(b admission.BucketPolicy) int64 {
	want := p.orWhole().want
	if p.whole != nil {
		want.cost = 1
	}
	if p.orWhole().uncounted && !p.orWhole().lostSlot || !want.takes(b) {
		return 0
	}
	return want.tokens(b)
}

// adaptive lists the adaptive buckets that a release reaches.
func (p *naivePermit) adaptive(op *admission.Release) (found []int) {
	for i, b := range p.pool.policy.Buckets {
		if b.AdaptiveMin > 0 && p.holding(b) > 0 && p.orWhole().fence > p.pool.grantsBefore[b.Name] && !(op.TenantOnly && b.Scope == admission.ScopePool) {
			found = append(found, i)
		}
	}
	return found
}

// throttledAdaptive reports whether a THROTTLED means adaptive buckets, and lists those that it pauses.
func (p *naivePermit) throttledAdaptive(op *admission.Release) (paused []int, meant bool) {
	buckets := p.pool.policy.Buckets
	all := deleteIf(p.adaptive(op), func(i int) bool { return op.Bucket != "" && op.Bucket != buckets[i].Name })
	width := func(i int) int64 {
		byScope := map[admission.Scope]int64{admission.ScopeTenant: 1 << 40, admission.ScopePool: 2 << 40}
		return byScope[buckets[i].Scope] + p.pool.bucketTerms(i, p.tenant).capacity
	}
	return deleteIf(all, func(i int) bool {
		return op.RetryAfter == admission.Absent || slices.ContainsFunc(all, func(j int) bool { return width(j) < width(i) })
	}), all != nil
}

// adapt tells the adaptive buckets how a call ended. It still holds its tokens.
func (n *naive) adapt(p *naivePermit, op *admission.Release) {
	othersRun := slices.ContainsFunc(n.permits, func(o *naivePermit) bool { return o != p && p.whole != nil && o.whole == p.whole })
	for _, i := range p.adaptive(op) {
		policy, b, terms := p.pool.policy.Buckets[i], p.bucket(i), p.pool.bucketTerms(i, p.tenant)
		if policy.PerPermit && othersRun {
			continue
		}
		if b.learned == nil {
			b.learned = &naiveLearned{limit: terms.lowest(), scores: map[string]int64{}}
		}
		l := b.learned
		l.usedAt, l.writtenAt = n.t, n.t
		end := naiveEnd{said(op, policy.Name), p.orWhole().fence, n.grants, p.holding(policy), b.used(terms, n.t), n.t, p.tenant, n.t.Sub(p.granted)}
		if end.inUse+end.charge > l.limit {
			l.fullAt = n.grants
		}
		switch {
		case end.said == 0 || terms.shared && l.ownFault(end):
		case end.said == admission.CauseSuccess:
			l.succeed(end, terms)
		case end.fence > l.correctedAt:
			l.signal(end, terms)
		}
		narrower := func(j int) bool {
			other := p.pool.policy.Buckets[j]
			return other.Scope == admission.ScopeKey && other.Capacity < policy.Capacity && said(op, other.Name) != 0
		}
		if (op.Overloaded || op.Outcome == admission.OutcomeThrottled) && slices.ContainsFunc(p.adaptive(op), narrower) {
			end.said = 0 // only the narrowest key takes the blame
		}
		if policy.Scope == admission.ScopeKey && l.dies(end, terms, op.Outcome == admission.OutcomeDone) {
			held := min(max(end.held, time.Second), time.Hour)
			b.throttle(terms, n.t, held<<min(l.failures+1, 17), p.pool.policy.MaxPause)
		}
	}
}

func said(op *admission.Release, bucket string) admission.LimitCause {
	switch {
	case op.Outcome == admission.OutcomeThrottled && orElse(op.Bucket, bucket) == bucket:
		return admission.CauseThrottled
	case op.Overloaded:
		return admission.CauseOverloaded
	case op.Outcome == admission.OutcomeDone:
		return admission.CauseSuccess
	}
	return 0
}

func (l *naiveLearned) doubles() bool { return l.cutSince+l.correctedAt == 0 }

func (l *naiveLearned) ownFault(end naiveEnd) bool {
	before := l.scores[end.tenant]
	if end.said == admission.CauseSuccess {
		l.scores[end.tenant] = max(before-1, 0)
	} else {
		l.scores[end.tenant] = min(before+5, 250)
	}
	own := before > 50 && l.trust > 0 && end.at < l.trustUntil
	switch {
	case before > 50:
	case end.said == admission.CauseSuccess:
		l.trust, l.trustUntil = min(l.trust+1, 50), max(l.trustUntil, end.at.Add(10*time.Second), end.at.Add(4*end.held))
	default:
		l.trust = max(l.trust-5, 0)
	}
	if l.firstCutBy == end.tenant {
		wrong := own && end.said != admission.CauseSuccess && l.trust >= 8
		if wrong {
			l.stress, l.sixteenths, l.cutSince, l.correctedAt = 0, 0, 0, 0
		}
		if wrong || l.scores[end.tenant] == 0 {
			l.firstCutBy, l.firstCutSettled = "", true
		}
	}
	return own
}

func (l *naiveLearned) succeed(end naiveEnd, terms naiveTerms) {
	if l.stress = max(l.stress-1, 0); end.fence > l.fullAt {
		return
	}
	if tokens := min(end.charge, l.limit); l.doubles() {
		l.sixteenths, l.stress = l.sixteenths+16*tokens, max(l.stress-1, 0)
	} else {
		l.sixteenths += tokens
	}
	if whole := l.sixteenths / 16; whole > 0 {
		l.sixteenths -= 16 * whole
		l.move(l.limit+whole, terms, end.said, end.at)
	}
}

func (l *naiveLearned) signal(end naiveEnd, terms naiveTerms) {
	l.stress += 5
	switch spare := (l.limit/64 + max(l.limit-end.inUse, 0)) / end.charge; {
	case l.stress < 5*(5+spare):
	case l.limit == terms.lowest():
		l.stress, l.sixteenths, l.cutSince, l.correctedAt = 0, 0, 0, 0
		l.firstCutBy, l.firstCutSettled = "", false
	default:
		if l.doubles() && !l.firstCutSettled {
			l.firstCutBy = end.tenant
		}
		cut := max(min(end.charge, l.limit/4), l.limit/64, 1)
		l.move(l.limit-cut, terms, end.said, end.at)
		l.stress, l.sixteenths = l.stress-10, -128*min(end.charge, l.limit)-8*l.limit
		if l.cutSince += cut; l.cutSince >= l.limit/4 {
			l.cutSince, l.correctedAt = 0, end.grants
		}
	}
}

func (l *naiveLearned) move(to int64, terms naiveTerms, why admission.LimitCause, at admission.Instant) {
	if to = min(max(to, terms.lowest()), terms.capacity); to != l.limit {
		l.limit, l.previous, l.cause, l.changedAt = to, l.limit, why, at
	}
}

// dies reports whether a call pauses its key. The model's entries have no keys, so each call is another job.
func (l *naiveLearned) dies(end naiveEnd, terms naiveTerms, done bool) bool {
	started := end.fence > l.failedAt
	if done && (started || l.deadBy == 0) {
		l.failures, l.failedAt, l.deadBy = 0, 0, 0
	}
	if done || !started || end.said == 0 || end.inUse > max(terms.lowest(), end.charge) {
		return false
	}
	if l.failures, l.failedAt = l.failures+1, end.grants; l.failures > 1 {
		l.deadBy = end.said
	}
	return l.failures > 1
}

// resumeKey ends a key's pause for an operator.
func (n *naive) resumeKey(p *naivePool, i int, op admission.Pause) {
	b := p.policy.Buckets[i]
	k := p.key(b, op.Tenant, admission.Keys(fmt.Sprintf("%s=%d:%s,", b.Key, len(op.Value), op.Value)))
	k.hold(p.bucketTerms(i, op.Tenant), n.t, true)
	if l := k.learned; l != nil {
		l.failures, l.failedAt, l.deadBy, l.writtenAt = 0, 0, 0, n.t
	}
	n.countKeys(p)
}

// pausedKeys lists a pool's paused and dead keys, in no order.
func (n *naive) pausedKeys(p *naivePool) map[admission.KeyPlace]admission.KeyPause {
	all := map[admission.KeyPlace]admission.KeyPause{}
	for _, k := range p.keys {
		var pause admission.KeyPause
		if k.paused(n.t) {
			pause.Cause, pause.Left = admission.CauseThrottled, millis(k.pausedUntil.Sub(n.t))
		}
		if l := k.learned; l != nil && l.deadBy != 0 {
			pause.Cause, pause.Failures = l.deadBy, l.failures
		}
		if pause.Cause != 0 {
			all[admission.KeyPlace{Bucket: k.name, Tenant: k.tenant, Value: k.value}] = pause
		}
	}
	return all
}
