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
		parts[h.untilReleased] = append(parts[h.untilReleased], h)
	}
	return parts
}

// toRenew takes from a batch what is not renewed any more, and returns the tokens of the
// others and the shortest time to live among them.
func (t *table) toRenew(batch *[]*hold) (tokens []string, shortest time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	shortest = time.Hour
	kept := (*batch)[:0]
	for _, h := range *batch {
		switch {
		case t.holds[h.token] != h: // released since
		case t.aged(h), t.abandoned(h):
			t.lapse(h)
		default:
			kept, tokens = append(kept, h), append(tokens, h.token)
			shortest = min(shortest, h.ttl)
		}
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
	case t.holds[h.token] != h:
		return "released" // meanwhile
	case r == nil:
		if h.renewAt.IsZero() { // its worker has not done it meanwhile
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
		t.lapse(h)
		return "cancelled"
	}
	t.drop(h)
	return "lost"
}

// toGiveBack returns those of a batch that are to be given back, and forgets the others.
func (t *table) toGiveBack(batch []*hold) (left []*hold) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, h := range batch {
		switch {
		case t.holds[h.token] != h:
		case h.orphaned:
			t.renewals.Set(h, time.Time{})
			left = append(left, h)
		default:
			t.drop(h)
		}
	}
	return left
}

// orphans dequeues up to `most` holds of disconnected workers. It skips those that a worker
// may still recover by retrying with its request_id.
func (t *table) orphans(most int) (left []*hold) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.ends.All(func(h *hold) bool {
		if h.orphaned && !(h.undelivered && h.endAt.After(time.Now())) {
			left = append(left, h)
		}
		return len(left) < most
	})
	for _, h := range left {
		t.ends.Set(h, time.Time{})
	}
	return left
}

// releases is how permits are given back whose workers have gone.
func (t *table) releases(left []*hold) *admitv1.BatchReleaseRequest {
	t.mu.Lock()
	defer t.mu.Unlock()
	req := &admitv1.BatchReleaseRequest{}
	for _, h := range left {
		r := &admitv1.ReleaseRequest{Token: h.token, Outcome: admitv1.Outcome_OUTCOME_FAILED}
		if h.undelivered {
			// Nobody knew of it, so nothing was done under it.
			r.Outcome, r.ActualCost, r.ActualCosts = admitv1.Outcome_OUTCOME_NOT_STARTED, new(int64), h.refund
		}
		req.Requests = append(req.Requests, r)
	}
	return req
}

// returned drops a hold if its release succeeded, and otherwise schedules a retry.
func (t *table) returned(h *hold, done bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case t.holds[h.token] != h:
	case done:
		t.drop(h)
	case h.orphaned: // its worker has not come back meanwhile
		t.ends.Set(h, time.Now().Add(giveBackAgain))
	}
}
