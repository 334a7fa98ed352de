package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file lists the paused values of KEY buckets, and resumes one for an operator.

// PausedKey is a value of a KEY bucket that a provider has throttled, or that is considered dead because its calls
// keep failing.
type PausedKey struct {
	KeyPlace
	// Key is the name of the request key.
	Key string
	KeyPause
}

// KeyPause is why a key is paused, and for how long. It is zero for a key that is not.
type KeyPause struct {
	// Cause is the signal that paused the key.
	Cause LimitCause
	// Failures counts the throttled or overloaded calls held against a dead key; see adaptive.Breaker.Strikes.
	// It is 0 if the key is paused only by the provider's retry_after or by a backoff.
	Failures int64
	// Left is the time until the next call may start. It is 0 for a dead key whose one trial call is due or in
	// flight.
	Left time.Duration
}

func keyPause(b *limit.Bucket, now Instant) (p KeyPause) {
	if b.Scope() == ScopeKey && b.Paused() {
		p.Cause, p.Left = CauseThrottled, untilMillis(now, b.PausedUntil())
	}
	if k := b.Learned().Breaker; k.Open() {
		p.Cause, p.Failures = k.Cause, k.Strikes
	}
	return p
}

// lineReason returns the Reason to report for queued work that waits for a KEY bucket. KeyPaused only changes the
// report: such work is scheduled exactly as with KeyCap.
func (p *pool) lineReason(b *limit.Bucket) Reason {
	if b.Concurrent() && b.Paused() && p.featureLevel.has(pauseDeadKeys) {
		return KeyPaused
	}
	return rateReasonOf(b)
}

// KeyPlace names one value of a KEY bucket. As a cursor, the zero value is the start.
type KeyPlace struct{ Bucket, Tenant, Value string }

// PausedKeyFilter selects paused keys of a pool. An empty tenant selects all.
type PausedKeyFilter struct{ Pool, Tenant string }

// pausedKeysScanned bounds the keys that one ListPausedKeys call examines. The index also holds keys whose
// pause has ended but that have not been checked since.
const pausedKeysScanned = 5000

// ListPausedKeys returns up to size paused keys after the cursor, ordered by bucket, tenant and value. next is zero at
// the end of the list. A page can be short before that.
func (s *State) ListPausedKeys(at Instant, f PausedKeyFilter, after KeyPlace, size int) (list []PausedKey, next KeyPlace, err *Error) {
	p := s.pools.byName(f.Pool)
	if p == nil {
		return nil, KeyPlace{}, s.moves.notServed(f.Pool)
	}
	at, scanned := max(at, s.t), 0
	for b := range p.buckets.RecentlyPaused(f.Tenant, limit.KeyPlace(after), at) {
		pause := keyPause(&b, at)
		scanned++
		if scanned > pausedKeysScanned || (len(list) >= size && pause.Cause != 0) {
			return list, next, nil
		}
		next = KeyPlace(b.Place())
		if pause.Cause != 0 {
			list = append(list, PausedKey{next, b.Key(), pause})
		}
	}
	return list, KeyPlace{}, nil
}

// resumeKey ends a key's pause and clears its backoff. Its jobs keep their own delays, unless they hold up an order.
func (s *State) resumeKey(t *tenant, bucket, value string) (found bool, err *Error) {
	b, found := s.writeBuckets(t).Lookup(bucket, value)
	if !found || b.Scope() != ScopeKey {
		return false, nil
	}
	if s.featureLevel.has(watchOrderedKeys) && (b.AllTenants() || t.registered()) {
		scan := KeyResume{Key: b.Key(), Value: value, AllTenants: b.AllTenants()}
		if !scan.AllTenants {
			scan.Tenant = t.num
		}
		err = t.pool.resumeOrders(scan)
	}
	if err != nil {
		return true, err
	}
	if b.ResumeKey() {
		s.emitKeyResumed(t, &b, CauseOperator)
	}
	t.pool.values.markChanged(t.pool.values.lineOf(&b))
	if keys := NewKeys(map[string]string{b.Key(): value}); t.registered() {
		s.fair.markTenantDirty(t)
		s.waiters.unparkRefunded(t, keys)
		s.waiters.advanceCapLines(t, keys)
	}
	return true, nil
}

// HasAllTenants reports whether the pool has a KEY bucket of this name whose values all tenants share.
func (s *State) HasAllTenants(pool, bucket string) bool {
	p := s.pools.byName(pool)
	return p != nil && p.buckets.HasAllTenants(bucket)
}
