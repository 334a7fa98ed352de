package sidecar

import (
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	engine "github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/agenda"
	"github.com/admitd/admit/internal/saturation"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// table tracks the permits that workers hold, and schedules the sidecar's work on them.
//
// renewals has each hold's next renewal. ends has the time at which a hold is to be released or forgotten. The
// keeper removes a hold from an agenda while it acts on it.
type table struct {
	opts    Options
	metrics *metrics

	// mu guards what follows, all holds and all workers.
	mu       sync.Mutex
	holds    map[string]*hold // by permit token
	tenants  engine.Occupancy
	renewals agenda.Agenda[*hold]
	ends     agenda.Agenda[*hold]
	// frozen means that the sidecar is stopping, so a closed connection does not mean a dead worker.
	frozen  bool
	lastID  uint64
	journal *journal
}

// worker is the client on one connection.
type worker struct {
	holds map[*hold]struct{}
	gone  bool
	// pid is its process ID, or 0 if unknown.
	pid int
	// streams counts the calls that are open on its connection.
	streams atomic.Int32
	conn    *workerConn
}

func newTable(opts Options, m *metrics) *table {
	return &table{
		opts: opts, metrics: m, holds: make(map[string]*hold),
		renewals: agenda.New(func(h *hold) *time.Time { return &h.renewAt }, compareHolds),
		ends:     agenda.New(func(h *hold) *time.Time { return &h.endAt }, compareHolds),
	}
}

// checkRoom fails if MaxPermits are tracked, unless the tenant holds less than an equal share. Calls in flight reserve
// nothing, or one tenant's idle polls would fill the table. So they can overshoot, and its overflow is as large again.
func (t *table) checkRoom(tenant string) error {
	limit := engine.TableLimit(int64(t.opts.MaxPermits))
	limit.Overflow = limit.Rows
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.tenants.Accepts(tenant, 1, limit) {
		t.metrics.refuse("permits", saturation.Permits)
		return errManyPermits
	}
	return nil
}

// grantTerms describe the call that a permit was granted to.
type grantTerms struct {
	// asked is when it was sent.
	asked time.Time
	// own means that the worker chose the request_id, and so can get the permit again by retrying.
	own bool
	// claim means that it was a poll.
	claim bool
}

// take starts tracking a permit that a call was granted, if the permit is live. Its TTL counts from when it was
// asked for, plus the time it waited.
func (t *table) take(ctx context.Context, permit *admitv1.Permit, call grantTerms) {
	if permit.GetToken() == "" || permit.GetState() != admitv1.PermitState_PERMIT_STATE_LIVE {
		return
	}
	now := time.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	w, known := workerOf(ctx), t.holds[permit.GetToken()] != nil
	there := ctx.Err() == nil && !w.gone
	h := t.hold(permit.GetToken(), w)
	if h.renewal == finished { // a retried call returned a permit that the worker has already released
		return
	}
	if !known {
		t.tenants.Add(h.tenant, -1)
		h.tenant = permit.GetTenant()
		t.tenants.Add(h.tenant, 1)
		h.terms.keepLock, h.terms.keepKey = permit.GetHasLock(), call.claim
	}
	switch {
	case there:
		t.bind(h, w)
	case known: // the permit keeps its current owner
	case call.own: // the worker may retry on another connection
		t.orphan(h, grantMissed, refundRelease(h.token), now.Add(t.opts.Grace))
	default:
		t.orphan(h, grantMissed, refundRelease(h.token), now)
	}
	t.extend(h, permit, leaseStart(permit, call.asked))
	t.save(h)
}

// beginRenew clears keepLock for the permits of a Renew without until_released, so that they end at a cancel or
// max_hold. A worker that renews like that need not release a permit that has reached its max_hold, so its
// lock would otherwise stay held. This applies even if the Renew then fails.
func (t *table) beginRenew(in *admitv1.RenewRequest) {
	if in.GetUntilReleased() {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, token := range in.GetTokens() {
		if h := t.holds[token]; h != nil && (h.terms.keepLock || h.terms.keepKey) {
			h.terms.keepLock, h.terms.keepKey = false, false
			t.save(h)
		}
	}
}

// renewed records the results of a worker's Renew. It starts tracking an unknown permit if there is room.
func (t *table) renewed(ctx context.Context, in *admitv1.RenewRequest, results []*admitv1.RenewResult, asked time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	w, tokens := workerOf(ctx), in.GetTokens()
	for i, r := range results[:min(len(results), len(tokens))] {
		known := t.holds[tokens[i]]
		if known != nil && known.delivery.workerReleased() {
			continue
		}
		switch r.GetResult() {
		case admitv1.LeaseResult_LEASE_RESULT_RENEWED:
			if known == nil && t.full() {
				t.metrics.refuse("permits", saturation.Permits)
				continue
			}
			h := t.hold(tokens[i], w)
			h.terms.untilReleased = h.terms.untilReleased || in.GetUntilReleased()
			switch {
			case !w.gone:
				t.bind(h, w)
			case known == nil:
				t.orphan(h, workerLeft, failedRelease(h.token), time.Now().Add(t.opts.Grace))
			}
			t.extend(h, r, asked)
			t.save(h)
		case admitv1.LeaseResult_LEASE_RESULT_CANCELLED:
			if known != nil {
				t.lapse(known)
			}
		default:
			t.drop(known)
		}
	}
}

func (t *table) full() bool { return len(t.holds) >= t.opts.MaxPermits }

// renewable reports whether a hold is still tracked, and its worker has not released it.
func (t *table) renewable(h *hold) bool { return t.holds[h.token] == h && h.renewal != finished }

// hold returns the hold for a permit token. If there is none, it creates one that belongs to w.
func (t *table) hold(token string, w *worker) *hold {
	h := t.holds[token]
	if h == nil {
		t.lastID++
		now := time.Now()
		h = &hold{id: t.lastID, token: token, worker: w, born: now, until: now}
		t.holds[token], w.holds[h] = h, struct{}{}
		t.tenants.Add(h.tenant, 1)
	}
	return h
}

// bind assigns a hold to a connected worker.
func (t *table) bind(h *hold, w *worker) {
	delete(h.worker.holds, h)
	h.worker, w.holds[h] = w, struct{}{}
	h.recoveredAt = time.Time{}
	t.changeRenewal(h, adopted)
	returned := t.changeDelivery(h, workerReturned, nil)
	if returned {
		t.ends.Set(h, time.Time{})
	}
}

// term is a permit's time to live, as a grant or a renewal reports it.
type term interface {
	GetExpiresIn() *durationpb.Duration
	GetAtMaxHold() bool
}

// extend records a hold's new TTL, and schedules the next renewal shortly before half of it has passed. A worker
// that renews at a third of the TTL, as recommended, therefore renews first, and the sidecar's renewal is
// postponed. Once the cluster reports at_max_hold, only a permit with keepLock is renewed.
func (t *table) extend(h *hold, given term, asked time.Time) {
	ttl := given.GetExpiresIn().AsDuration()
	h.ttl, h.until = ttl, time.Now().Add(ttl)
	if h.renewal == finished || (given.GetAtMaxHold() && !h.terms.keepLock) {
		t.lapse(h)
		return
	}
	t.checkLifetime(h)
	if h.renewal == aged {
		t.lapse(h)
		return
	}
	if !h.delivery.workerGone() {
		t.ends.Set(h, time.Time{})
	}
	t.renewals.Set(h, asked.Add(ttl/2-rand.N(ttl/10+1)))
}

// checkLifetime marks a hold as aged once it has been renewed for MaxLifetime.
func (t *table) checkLifetime(h *hold) {
	if t.opts.MaxLifetime != 0 && time.Since(h.born) >= t.opts.MaxLifetime {
		t.changeRenewal(h, lifetimePassed)
	}
}

// lapse stops renewing a hold. Unless its worker is gone, the hold is scheduled in t.ends for when the permit
// expires, so that the keeper drops it.
func (t *table) lapse(h *hold) {
	t.renewals.Set(h, time.Time{})
	if !h.delivery.workerGone() {
		t.ends.Set(h, h.until)
	}
}

// orphan schedules the sidecar's own release of a hold, unless the hold has a release already.
func (t *table) orphan(h *hold, e deliveryEvent, release *admitv1.ReleaseRequest, at time.Time) {
	changed := t.changeDelivery(h, e, release)
	if changed {
		t.ends.Set(h, at)
		t.journal.delete(h.token)
	}
}

// drop stops tracking a hold. h may be nil.
func (t *table) drop(h *hold) {
	if h == nil || t.holds[h.token] != h {
		return
	}
	t.changeDelivery(h, dropped, nil)
	t.renewals.Set(h, time.Time{})
	t.ends.Set(h, time.Time{})
	delete(h.worker.holds, h)
	delete(t.holds, h.token)
	t.tenants.Add(h.tenant, -1)
	t.journal.delete(h.token)
}

// A dying process closes its connections just before it exits, so the first check for that is soon. The delay then doubles.
const firstExitCheck, longestExitCheck = 10 * time.Millisecond, time.Second

// leave handles a closed connection. Its permits are released after the grace period, which starts once the worker's process
// has exited if the sidecar knows that process: gRPC also closes the idle connection of a worker that is busy with a long job.
func (t *table) leave(w *worker) { t.leaveOnExit(w, firstExitCheck) }

// leaveOnExit checks again after the delay while the process lives. It does nothing once the table is frozen.
func (t *table) leaveOnExit(w *worker, delay time.Duration) {
	lives := w.pid > 0 && !exited(w.pid)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.frozen {
		return
	}
	w.gone = true
	if lives {
		if len(w.holds) > 0 {
			time.AfterFunc(delay, func() { t.leaveOnExit(w, min(2*delay, longestExitCheck)) })
		}
		return
	}
	at := time.Now().Add(t.opts.Grace)
	for h := range w.holds {
		t.orphan(h, workerLeft, failedRelease(h.token), at)
	}
	t.journal.flush()
}

// freeze makes the table ignore connections that close from now on, because shutdown closes those of live workers.
func (t *table) freeze() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.frozen = true
}

// size returns the number of tracked permits.
func (t *table) size() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.holds)
}
