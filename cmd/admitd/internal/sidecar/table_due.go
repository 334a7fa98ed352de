package sidecar

import (
	"math/rand/v2"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// byUntilReleased splits a batch, because until_released applies to a whole Renew.
func (t *table) byUntilReleased(batch []*hold) map[bool][]*hold {
	t.mu.Lock()
	defer t.mu.Unlock()
	parts := map[bool][]*hold{}
	for _, h := range batch {
		untilReleased := h.terms.untilReleased || h.terms.keepLock
		parts[untilReleased] = append(parts[untilReleased], h)
	}
	return parts
}

// toRenew removes the holds that should no longer be renewed from batch. It returns the permit tokens of
// the rest, and their shortest TTL.
func (t *table) toRenew(batch *[]*hold) (tokens []string, shortest time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	shortest = time.Hour
	kept := (*batch)[:0]
	for _, h := range *batch {
		if !t.renewable(h) {
			continue
		}
		t.checkLifetime(h)
		if h.renewal == aged || t.abandoned(h) {
			t.lapse(h)
			continue
		}
		kept, tokens = append(kept, h), append(tokens, h.token)
		shortest = min(shortest, h.ttl)
	}
	*batch = kept
	return tokens, shortest
}

// settle records the result of one renewal, and returns its metric label. r is nil if the
// result is unknown.
func (t *table) settle(h *hold, r *admitv1.RenewResult, asked time.Time) string {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case !t.renewable(h):
		return "released" // while the renewal was in flight
	case r == nil:
		if h.renewAt.IsZero() { // its worker has not renewed it meanwhile
			pause := h.ttl / 20
			t.renewals.Set(h, time.Now().Add(pause/2+rand.N(pause/2+1)))
		}
		return "failed"
	}
	switch r.GetResult() {
	case admitv1.LeaseResult_LEASE_RESULT_RENEWED:
		t.extend(h, r, asked)
		return "renewed"
	case admitv1.LeaseResult_LEASE_RESULT_CANCELLED:
		if h.terms.keepKey && !h.terms.keepLock {
			h.terms.keepLock = true
			t.save(h)
			t.renewals.Set(h, time.Now())
		} else {
			t.lapse(h)
		}
		return "cancelled"
	}
	t.drop(h)
	return "lost"
}

// toGiveBack returns the releases that are owed for a batch of holds, and drops the holds that owe none.
func (t *table) toGiveBack(batch []*hold) (left []delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range batch {
		switch {
		case t.holds[h.token] != h:
		case h.delivery != inUse:
			t.renewals.Set(h, time.Time{})
			left = append(left, h.nextDelivery())
		default:
			t.drop(h)
		}
	}
	return left
}

// lastDeliveries dequeues up to `most` holds that are released or orphaned. It skips those that a worker
// may still recover by retrying with its request_id.
func (t *table) lastDeliveries(most int) (left []delivery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ends.All(func(h *hold) bool {
		mayRetry := h.delivery == missed && h.endAt.After(time.Now())
		if h.delivery != inUse && !mayRetry {
			left = append(left, h.nextDelivery())
		}
		return len(left) < most
	})
	for _, d := range left {
		t.ends.Set(d.hold, time.Time{})
	}
	return left
}
