package limit

import (
	"time"

	"github.com/admitd/admit/admission/internal/adaptive"
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/policy"
)

// An adaptive bucket is a concurrent one whose Capacity is a learned limit, at most the capacity in the policy.

// forgetLimitAfter is how long an unused TENANT or KEY bucket keeps its learned limit. Until then its tenant or key row
// stays in memory.
const forgetLimitAfter = time.Hour

// Adaptive reports whether the bucket learns its limit.
func (b *Bucket) Adaptive() bool { return b.spec.adaptiveMin > 0 }

// HasAdaptive reports whether a bucket of any scope is adaptive.
func (s *Set) HasAdaptive() bool { return s.index.hasAdaptive }

// Bounds returns the range of an adaptive bucket's limit.
func (b *Bucket) Bounds() adaptive.Bounds { return b.spec.bounds() }

// bounds returns the range of the learned limit. If a tenant's capacity is below the policy's minimum, the minimum is
// lowered to it.
func (s *spec) bounds() adaptive.Bounds {
	return adaptive.Bounds{Min: min(s.adaptiveMin, s.capacity), Max: s.capacity}
}

// Learned returns the state of an adaptive bucket.
func (b *Bucket) Learned() adaptive.State {
	if b.state.learned == nil {
		return adaptive.Start(b.Bounds())
	}
	return *b.state.learned
}

// adaptiveCapacity returns the learned limit, or 1 for a dead key. If the charge is larger, it returns the charge
// instead, up to the policy's capacity. Such a request then fits only when nothing else holds tokens, and so runs
// alone.
func (b *Bucket) adaptiveCapacity() int64 {
	limit := b.spec.adaptiveMin
	if b.state.learned != nil {
		limit = b.state.learned.Limit
	}
	if b.state.dead() { // one probe at a time
		limit = 1
	}
	return min(max(limit, b.charge), b.spec.capacity)
}

func (b *state) dead() bool { return b.learned != nil && b.learned.Breaker.Open() }

// Adapted reports the changes from Adapt that should emit an event.
type Adapted struct {
	// Moved means that the limit changed enough to be reported.
	Moved bool
	// Died means that the key is now considered dead, and Revived that it no longer is.
	Died, Revived bool
}

// Adapt updates the learned limit from a call that is being released and still holds its tokens. It may pause a key,
// for at most longest.
func (b *Bucket) Adapt(c adaptive.Call, longest time.Duration) (did Adapted) {
	b.open()
	c.Charge, c.Used, c.At = b.charge, b.state.used, b.now
	was := b.Learned()
	next := b.spec.learn(was, c)
	if next.Limit != was.Limit {
		next, did.Moved = next.Report()
	}
	if b.spec.scope == policy.ScopeKey && b.spec.rules.PauseDeadKeys {
		var pause time.Duration
		next.Breaker, pause = was.Breaker.After(c, b.Bounds())
		if pause > 0 {
			b.state.throttle(b.spec, b.now, pause, longest)
		}
		did.Died, did.Revived = next.Breaker.Open() && !was.Breaker.Open(), was.Breaker.Open() && !next.Breaker.Open()
	}
	b.state.learned = &next
	b.store()
	return did
}

// AwaitRetry keeps the strikes of a key, if it has any, until a job's retry at that time can add to them.
func (b *Bucket) AwaitRetry(at logtime.Instant) {
	b.open()
	if next := b.Learned(); next.Breaker.Strikes > 0 && at > next.Breaker.RetryAt {
		next.Breaker.RetryAt = at
		b.state.learned = &next
		b.store()
	}
}

func (s *spec) learn(was adaptive.State, c adaptive.Call) adaptive.State {
	if !s.rules.JudgeSignalShare {
		return was.LegacyAfter(c, s.bounds())
	}
	if s.scope != policy.ScopePool {
		c.Tenant = ""
	}
	return was.After(c, s.bounds())
}

// ExistedIn reports whether the bucket already existed for grants of that Generation.
func (b *Bucket) ExistedIn(g Generation) bool { return b.spec.history.since <= g }

// forgetsAt returns when the bucket drops what it has learned, if nothing uses it.
func (b *state) forgetsAt(s *spec) logtime.Instant {
	if b.used > 0 || s.scope == policy.ScopePool {
		return logtime.Never
	}
	return max(b.at, b.learned.Breaker.RetryAt).Add(forgetLimitAfter)
}

// idles reports whether an adaptive bucket is unused, so that advance must leave b.at at its last use. Otherwise a
// write for another reason would postpone forgetsAt.
func (b *state) idles(s *spec) bool { return b.learned != nil && b.used == 0 && s.rules.LeaveIdleKeys }

// keepLearned carries the learned limit over to a new spec, or drops it if that spec is not adaptive.
func (b *state) keepLearned(next *spec, now logtime.Instant) {
	if b.learned != nil && next.adaptiveMin > 0 {
		b.learned = new(b.learned.Within(next.bounds(), now))
	} else {
		b.learned = nil
	}
}

// keyLimit is what one row of a KEY bucket has learned. Few buckets are adaptive, so it is not part of keyRow.
type keyLimit struct {
	name    string
	learned *adaptive.State
}

func keyLimitLess(a, b keyLimit) bool { return a.name < b.name }

func (b *state) loadLearned(limits collection.Tree[keyLimit], name string) {
	if limits.Len() > 0 {
		found, _ := limits.Get(keyLimit{name: name})
		b.learned = found.learned
	}
}

func (t *keyTable) storeLearned(name string, learned *adaptive.State) {
	if learned != nil {
		t.limits.Set(keyLimit{name, learned})
	} else if t.limits.Len() > 0 {
		t.limits.Delete(keyLimit{name: name})
	}
}

// boundKeys gives an adaptive KEY bucket new bounds. It rewrites only the limits that are outside them.
func boundKeys(was, next *spec, now logtime.Instant) {
	from, to := was.bounds(), next.bounds()
	if to.Min <= from.Min && to.Max >= from.Max {
		return
	}
	collection.Scan(collection.Clone(next.keys.limits), func(k keyLimit) bool {
		if k.learned.Limit < to.Min || k.learned.Limit > to.Max {
			next.keys.storeLearned(k.name, new(k.learned.Within(to, now)))
		}
		return true
	})
}
