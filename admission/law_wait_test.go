package admission

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/idempotency"
)

// This file has the laws of waiters, locks, dedupe keys and request IDs.

// wait is a queued Acquire, as its caller sees it.
type wait struct {
	op    *Acquire
	until Instant // on the lease clock
	// left is set if its caller ever detached.
	left bool
}

// follow records the log entry's grants, and the waits that it started or ended.
func (h *history) follow(e Entry, results []Result) {
	if h.waits == nil {
		h.waits = map[WaiterKey]*wait{}
	}
	h.grants = nil
	for i, op := range e.Ops {
		switch op := op.(type) {
		case *Acquire:
			h.followAcquire(op, results[i].(*AcquireResult))
		case *NextDue:
			batch := int32(0)
			for _, c := range results[i].(*NextDueResult).Claims {
				if !results[i].(*NextDueResult).Replayed {
					shared := c.Batch != 0 && c.Batch == batch
					h.grants = append(h.grants, given{Permit: c.Permit, op: op, cost: 1, key: c.Key, shared: shared})
				}
				batch = c.Batch
			}
		case *LeaseShare:
			if r := results[i].(*LeaseShareResult); r.Err == nil && r.Shed == nil {
				h.grants = append(h.grants, given{Permit: r.Permit, op: op, cost: r.Tokens})
			}
		case Detach:
			if w := h.waits[op.Waiter]; w != nil {
				w.left = true
			}
		case TermStart:
			for _, w := range h.waits {
				w.left = true
			}
		}
	}
	h.ends = map[WaiterKey]*wait{}
	for _, end := range h.Ended() {
		w := h.waits[end.Waiter]
		if w == nil {
			h.Fatalf("an unknown wait ended: %+v", end)
		}
		delete(h.waits, end.Waiter)
		h.ends[end.Waiter] = w
		if end.Result.Decision.Granted() {
			h.grants = append(h.grants, given{Permit: end.Result.Decision.Permit, op: w.op, cost: w.op.Cost})
		}
	}
	slices.SortFunc(h.grants, func(a, b given) int { return cmp.Compare(a.Fence, b.Fence) })
}

func (h *history) followAcquire(op *Acquire, r *AcquireResult) {
	d := r.Decision
	switch {
	case r.Err != nil || d.Replayed || d.Shed != nil:
	case d.Waiter != WaiterKey{}:
		until := h.lease().Add(op.MaxWait)
		if w := h.waits[d.Waiter]; w != nil {
			w.until = max(w.until, until)
		} else {
			h.waits[d.Waiter] = &wait{op: op, until: until}
		}
	default:
		h.grants = append(h.grants, given{Permit: d.Permit, op: op, cost: op.Cost, free: d.WouldShed != nil})
	}
}

// lasting reports whether a grant made a permit that can be released.
func (g *given) lasting() bool { return g.State != PermitSpent }

// takesSlot reports whether a grant counts against caps.
func (g *given) takesSlot() bool {
	if g.turnless() {
		return false
	}
	a, ok := g.op.(*Acquire)
	return !ok || !a.RateOnly
}

// turnless reports whether a grant took no fair turn: a token lease, or a grant that only shadow
// mode allowed.
func (g *given) turnless() bool {
	_, share := g.op.(*LeaseShare)
	return share || g.free
}

// waits is the law that each wait stays queued until it ends, and ends once. It ends without a
// permit only if it timed out, its caller detached, or waiting can no longer help.
type waits struct{}

func (waits) see(h *history, _ Entry, _ []Result) {
	collection.Scan(h.waiters.rows, func(row *waiterRow) bool {
		want(h, "each waiter's caller knows that it is queued", h.waits[row.key] != nil, true)
		return true
	})
	want(h, "waiters", h.waiters.rows.Len(), len(h.waits))
	for key, w := range h.waits {
		h.checkServable(w.op, key)
	}
	for _, end := range h.Ended() {
		d, w := end.Result.Decision, h.ends[end.Waiter]
		want(h, "the end of a wait is no wait", d.Waiter, WaiterKey{})
		if d.Shed != nil && !w.left && h.lease() < w.until && waitingHelps(d.Shed) {
			h.Errorf("%+v waited until %d and was shed at %d: %+v", w.op, w.until, h.lease(), d.Shed)
		}
		if d.Shed != nil && !w.left && d.Shed.Reason == ReasonNone {
			h.Errorf("%+v was shed after waiting, without a reason: %+v", w.op, d.Shed)
		}
	}
}

// waitingHelps reports whether waiting could clear everything that blocks a request. PAUSED takes
// precedence, so it may hide another limit.
func waitingHelps(s *Shed) bool {
	return !s.Reason.final() &&
		(s.Reason != Paused || !slices.ContainsFunc(s.Blocking, func(l Limit) bool { return l.Name != "paused" }))
}

// exclusive is the law that no lock has more than lock_max_active permits, and that no dedupe key
// is granted while it is running or done [I4].
type exclusive struct {
	jobs map[[3]string]Token
	done map[[3]string]Instant
	// retention is each pool's done_retention before this log entry: raising it restores no expired
	// key.
	retention map[string]time.Duration
}

func (k *exclusive) see(h *history, e Entry, results []Result) {
	if k.jobs == nil {
		k.jobs, k.done = map[[3]string]Token{}, map[[3]string]Instant{}
	}
	k.ends(h, e, results)
	locks := map[[3]string]int64{}
	collection.Scan(h.permits.live, func(i permitItem) bool {
		t := i.row.flow.tenant
		locks[[3]string{t.pool.name, t.id, i.row.lock}]++
		return true
	})
	for _, g := range h.grants {
		a, ok := g.op.(*Acquire)
		if !ok || g.free || !g.lasting() {
			continue
		}
		p := h.poolPolicy(g.Pool)
		if n := locks[[3]string{g.Pool, g.Tenant, a.LockKey}]; a.LockKey != "" && n > max(p.LockMaxActive, 1) {
			h.Errorf("%d permits of %s hold lock %s", n, g.Tenant, a.LockKey)
		}
		job := [3]string{g.Pool, g.Tenant, a.DedupeKey}
		if a.DedupeKey == "" {
			continue
		}
		if token, runs := k.jobs[job]; runs && h.permits.lookup(token).permit != nil {
			h.Errorf("job %v was begun while it runs", job)
		}
		if at, done := k.done[job]; done && h.t.Sub(at) < cmp.Or(p.DoneRetention, 24*time.Hour) {
			h.Errorf("job %v was begun %s after it was done", job, h.t.Sub(at))
		}
		k.jobs[job] = g.Token
	}
}

// ends records the dedupe keys that finished. A key may run again once its retention has passed or
// its pool was removed.
func (k *exclusive) ends(h *history, e Entry, results []Result) {
	for job, token := range k.jobs {
		for i, op := range e.Ops {
			rel, ok := op.(*Release)
			if ok && rel.Token == token && rel.Outcome == OutcomeDone && results[i].(*ReleaseResult).Result == LeaseReleased {
				k.done[job] = h.t
			}
		}
		if h.permits.lookup(token).permit == nil {
			delete(k.jobs, job)
		}
	}
	retention := map[string]time.Duration{}
	for job, at := range k.done {
		p := h.poolPolicy(job[0])
		if p == nil || h.removed[job[0]] || h.t.Sub(at) >= cmp.Or(k.retention[job[0]], 24*time.Hour) {
			delete(k.done, job)
			continue
		}
		retention[job[0]] = p.DoneRetention
	}
	k.retention = retention
}

// once is the law that a request ID is granted once within the idempotency window, and that a
// repeated call replays that grant [I3]. See mayForget for the exceptions.
type once struct {
	seen map[[3]string]onceGranted
	// small has the pools that have had a limit of request IDs which a history can reach.
	small map[string]bool
}

type onceGranted struct {
	at     Instant
	asked  string
	tokens []Token
}

func (o *once) see(h *history, e Entry, results []Result) {
	if o.seen == nil {
		o.seen, o.small = map[[3]string]onceGranted{}, map[string]bool{}
	}
	for _, p := range h.pools.list {
		o.small[p.name] = o.small[p.name] || p.limits.RequestIDs < 1000
	}
	o.dropPools(h)
	fresh := map[[3]string]int{}
	for _, end := range h.Ended() { // a waiter's grant belongs to its original request
		w := h.ends[end.Waiter]
		key, asked, tokens, _, _ := request(w.op, end.Result)
		if key[2] != "" && len(tokens) > 0 {
			fresh[key]++
			o.seen[key] = onceGranted{h.t, asked, tokens}
		}
	}
	for i, op := range e.Ops { // record this log entry's grants before checking its replays
		key, asked, tokens, replayed, err := request(op, results[i])
		if key[2] == "" || err != nil || replayed || len(tokens) == 0 {
			continue
		}
		if op, ok := op.(*Acquire); ok && results[i].(*AcquireResult).Decision.WouldShed != nil {
			// It was charged nothing, so it is harmless if there was no room to store its ID.
			if row, _ := h.pools.byName(op.Pool).request(op.Tenant, op.RequestID, op.digest(), h.t); row != nil {
				o.seen[key] = onceGranted{h.t, asked, tokens}
			}
			continue
		}
		if fresh[key]++; fresh[key] > 1 && !o.mayForget(h, key, o.seen[key]) {
			h.Fatalf("%v was granted twice in one entry", key)
		}
		if old, ok := o.seen[key]; ok && h.t.Sub(old.at) < idempotency.Window && !o.mayForget(h, key, old) {
			h.Fatalf("%v was granted again %s after the first time", key, h.t.Sub(old.at))
		}
		o.seen[key] = onceGranted{h.t, asked, tokens}
	}
	for i, op := range e.Ops {
		key, asked, tokens, replayed, err := request(op, results[i])
		old, known := o.seen[key]
		switch {
		case key[2] == "":
		case err != nil && err.Reason == RequestMismatch:
			want(h, "only another request is a mismatch", known && old.asked != asked || h.inLine(key, asked), true)
		case replayed:
			want(h, "a replay repeats a request", known && old.asked == asked && h.t.Sub(old.at) < idempotency.Window, true)
			for _, token := range tokens {
				want(h, "a replay returns the original grant", slices.Contains(old.tokens, token), true)
			}
		}
	}
}

// mayForget reports whether level 3 allows an ID to be forgotten early: after its marked retry period, or
// once its permits have ended if it is marked or the table can be full.
func (o *once) mayForget(h *history, key [3]string, g onceGranted) bool {
	if !h.featureLevel.has(evictRequestIDs) {
		return false
	}
	period := idempotency.RetryFor(key[2])
	live := slices.ContainsFunc(g.tokens, func(t Token) bool { return h.permits.lookup(t).permit != nil })
	return period > 0 && h.t.Sub(g.at) >= period || !live && (period > 0 || o.small[key[0]])
}

// inLine reports whether a different request with the same ID is waiting, or was until this log
// entry.
func (h *history) inLine(key [3]string, asked string) bool {
	for _, waiting := range []map[WaiterKey]*wait{h.waits, h.ends} {
		for _, w := range waiting {
			if other, its, _, _, _ := request(w.op, &AcquireResult{}); other == key && its != asked {
				return true
			}
		}
	}
	return false
}

// request returns an operation's request ID, its parameters as a string, and its result.
func request(op Op, r Result) (key [3]string, asked string, tokens []Token, replayed bool, err *Error) {
	switch op := op.(type) {
	case *Acquire:
		r := r.(*AcquireResult)
		if r.Err == nil && r.Decision.Granted() {
			tokens = []Token{r.Decision.Permit.Token}
		}
		plain := *op
		plain.Nonce, plain.MaxWait, plain.IssuedAt, plain.Backlog = 0, 0, 0, 0
		return [3]string{op.Pool, op.Tenant, op.RequestID}, fmt.Sprint(plain), tokens, r.Decision.Replayed, r.Err
	case *NextDue:
		r := r.(*NextDueResult)
		for _, c := range r.Claims {
			tokens = append(tokens, c.Permit.Token)
		}
		plain := *op
		plain.Nonce = 0
		return [3]string{op.Pool, "", op.RequestID}, fmt.Sprint(plain), tokens, r.Replayed, r.Err
	}
	return key, "", nil, false, nil
}

// dropPools forgets the requests of removed pools.
func (o *once) dropPools(h *history) {
	for key := range o.seen {
		if h.removed[key[0]] {
			delete(o.seen, key)
		}
	}
}
