package admission

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file has the laws of due entries and paused groups.

// lives is the law that each due entry is queued, claimed or dead as its history implies, and
// disappears only when it is done, removed or past retention [I5]. A recurring entry continues
// instead, and leaves a dead letter for each failed occurrence. The law models every entry from
// operations and results.
type lives struct {
	entries map[lifeKey]*life
	claims  map[Token]*life
	skipped map[*pool]int64
	dead
	// leases has the expiry that each claim's holder was given, on the lease clock.
	leases leases
}

// lifeKey names an entry or, if letter is set, one of its dead-lettered occurrences.
type lifeKey struct {
	pool, tenant, key string
	letter            uint64
}

// life is the model of one due entry.
type life struct {
	state     jobState
	attempts  int32
	most      int32
	stated    bool
	unstarted int
	first     Wall
	// soonest and latest bound when it is due next.
	soonest, latest Wall
	base, max       time.Duration
	claim           Token
	worker          string
	lifeKey
	lane   string
	seq    uint64 // copied from the state
	rhythm rhythm
	spec   JobSpec
	// rerun replaces it when its claim ends. loose means that it is such a replacement, and a 429 may have delayed first.
	rerun *life
	loose bool
	// change is a rerun with the same timing, which only gives the entry its fields.
	change *JobSpec
	// backsOff is the latest end of a rerun's backoff.
	backsOff Wall
	fate
}

// followPolicy takes the retry settings and the cadence that are in force.
func (x *life) followPolicy(h *history) {
	p := h.pools.byName(x.pool)
	retry := p.lane(x.lane).retry
	x.stated = cmp.Or(x.spec.MaxAttempts, retry.MaxAttempts) != 0
	x.most, x.base, x.max = cmp.Or(x.spec.MaxAttempts, retry.MaxAttempts, 25), retry.Base, retry.Max
	if c := p.cadences[x.rhythm.cadence.Name]; c != nil {
		x.rhythm.cadence = *c
	}
}

// startRerun replaces an entry whose claim has ended with its rerun, and reports whether it had one. A rerun
// inherits the history of a run that failed at that time, and may then wait for a backoff.
func (x *life) startRerun(h *history, outcome Outcome, at Wall) bool {
	next := x.rerun
	if next == nil {
		return false
	}
	if x.sameTiming(next.spec) {
		x.rerun, x.change = nil, &next.spec
		return false
	}
	next.lane, next.latest, next.loose = x.lane, max(next.latest, x.latest, x.backsOff), true
	failed := outcome == OutcomeFailed || outcome == OutcomeDead || outcome == OutcomeExpired
	if failed {
		x.fail(outcome, at)
		next.history = x.history
	}
	*x = *next
	x.followPolicy(h)
	if failed {
		x.backsOff = at.Add(x.max)
	}
	return true
}

func (x *life) sameTiming(spec JobSpec) bool {
	was := x.spec
	return was.recurs() && x.state != jobDead && was.Every == spec.Every && was.Cadence == spec.Cadence &&
		was.Relative == spec.Relative && was.DueAt == spec.DueAt && was.DueIn == spec.DueIn
}

func (x *life) takeFields(h *history, spec JobSpec) {
	x.spec, x.change = spec, nil
	x.followPolicy(h)
}

func (l *lives) see(h *history, e Entry, results []Result) {
	if l.entries == nil {
		l.entries, l.claims = map[lifeKey]*life{}, map[Token]*life{}
		l.skipped = map[*pool]int64{}
		l.dead.begin()
	}
	before := map[Token]Instant{}
	for token := range l.claims {
		if p := l.leases.held[token]; p != nil {
			before[token] = p.until
		}
	}
	l.releases(h, e, results)
	l.leases.see(h, e, results)
	l.expiries(h, before)
	for key, x := range l.entries {
		if x.change != nil && key.letter == 0 {
			x.takeFields(h, *x.change)
		}
	}
	l.sweeps(h, e, results)
	l.schedules(h, e, results)
	l.followCadences(h)
	l.newClaims(h, e, results)
	l.compare(h)
}

// releases applies the log entry's Releases to the model.
func (l *lives) releases(h *history, e Entry, results []Result) {
	for i, op := range e.Ops {
		op, ok := op.(*Release)
		if !ok || results[i].(*ReleaseResult).Err != nil || results[i].(*ReleaseResult).Result != LeaseReleased {
			continue
		}
		if x := l.claims[op.Token]; x != nil {
			delete(l.claims, op.Token)
			if op.Outcome == OutcomeThrottled {
				x.throttled(h)
			}
			outcome := op.Outcome
			if op.Stopped == StopMaxHold {
				outcome = OutcomeExpired
			} else if op.Stopped != 0 {
				outcome = OutcomeNotStarted
			}
			if x.startRerun(h, outcome, h.w) {
				if op.Stopped == StopMaxHold {
					x.history[len(x.history)-1].FailureCode = FailureMaxHold
				}
				continue
			}
			x.followPolicy(h)
			switch op.Stopped {
			case StopShutdown, StopUnconfirmed, StopCancelled:
				x.state, x.attempts = jobQueued, x.attempts-1
			case StopMaxHold:
				x.fail(OutcomeExpired, h.w)
				x.history[len(x.history)-1].FailureCode = FailureMaxHold
				l.retry(h, x, OutcomeExpired, h.w)
			default:
				l.end(h, x, op.Outcome, !op.Miss, h.w)
			}
		}
	}
}

// end applies the outcome of an attempt.
func (l *lives) end(h *history, x *life, outcome Outcome, hit bool, at Wall) {
	switch {
	case outcome == OutcomeDone && x.rhythm.recurs():
		x.recur(hit, at)
	case outcome == OutcomeDone:
		delete(l.entries, x.lifeKey)
	case outcome == OutcomeThrottled, outcome == OutcomeNotStarted && x.unstarted < 3:
		if x.attempts--; outcome == OutcomeNotStarted {
			x.unstarted++
		}
		x.state = jobQueued
	default:
		if outcome == OutcomeNotStarted {
			outcome = OutcomeFailed
		}
		x.fail(outcome, at)
		l.retry(h, x, outcome, at)
	}
}

// retry requeues or dead-letters an entry after a failed attempt.
func (l *lives) retry(h *history, x *life, outcome Outcome, at Wall) {
	wait := x.max
	if n := x.attempts - 1; n < 30 && x.base<<n < x.max {
		wait = x.base << n
	}
	soonest, latest := at.Add(wait/2), at.Add(wait)
	if outcome == OutcomeExpired { // the reference model has the exact delay after crashes
		latest = at.Add(x.max)
	}
	switch {
	case outcome != OutcomeDead && x.attempts < x.most && !x.overtaken(h, soonest, latest):
		x.state, x.soonest, x.latest = jobQueued, soonest, latest
	case x.rhythm.recurs():
		occurrence := *x
		occurrence.letter, occurrence.rhythm = x.seq, rhythm{}
		l.entries[occurrence.lifeKey] = &occurrence
		l.deadLetter(h, &occurrence)
		l.keepOne(&occurrence)
		l.trim(h, &occurrence)
		x.recur(false, at)
	default:
		l.deadLetter(h, x)
		l.keepOne(x)
	}
}

// recur moves a recurring entry to its next occurrence.
func (x *life) recur(hit bool, at Wall) {
	x.first = x.rhythm.next(x.first, hit, at)
	x.state, x.attempts, x.unstarted = jobQueued, 0, 0
	x.soonest, x.latest = x.first, x.first
	x.fate = fate{}
}

// expiries ends the attempts whose permits expired.
func (l *lives) expiries(h *history, before map[Token]Instant) {
	now := h.t.Add(-l.leases.offset)
	var lost []Token
	for token := range l.claims {
		if l.leases.held[token].ended == LeaseLost {
			lost = append(lost, token)
		}
	}
	pool := func(token Token) int { // pools are swept in order
		return slices.IndexFunc(h.pools.list, func(p *pool) bool { return p.name == l.claims[token].pool })
	}
	slices.SortFunc(lost, func(a, b Token) int {
		return cmp.Or(cmp.Compare(pool(a), pool(b)), cmp.Compare(before[a], before[b]), cmp.Compare(a.Index, b.Index), cmp.Compare(a.Position, b.Position))
	})
	for _, token := range lost {
		x := l.claims[token]
		delete(l.claims, token)
		if at := h.w.Add(-now.Sub(before[token])); !x.startRerun(h, OutcomeExpired, at) {
			x.followPolicy(h)
			l.end(h, x, OutcomeExpired, false, at)
		}
	}
}

// schedules applies Schedule, Unschedule, RunNow, Redrive and PurgeDead.
func (l *lives) schedules(h *history, e Entry, results []Result) {
	for i, op := range e.Ops {
		switch op := op.(type) {
		case *Schedule:
			for k, row := range results[i].(*ScheduleResult).Jobs {
				spec := op.Jobs[k]
				key := lifeKey{pool: op.Pool, tenant: spec.Tenant, key: spec.Key}
				old := l.entries[key]
				want(h, "schedule knows the entry", row.Status == ScheduleUnchanged || row.Status == ScheduleReplaced || row.Status == ScheduleRerun,
					old != nil && row.Status != ScheduleError)
				spared := old != nil && old.state == jobClaimed
				if spared && !spec.recurs() && row.Status != ScheduleError {
					want(h, "schedule of a running entry", row.Status, ScheduleRerun)
				}
				switch {
				case row.Status == ScheduleRerun:
					old.rerun = h.begun(key, spec)
				case row.Status == ScheduleReplaced && spared: // back to the fields of the running entry
					old.rerun = nil
				case row.Status == ScheduleReplaced && old.sameTiming(spec):
					old.takeFields(h, spec)
				case row.Status == Scheduled || row.Status == ScheduleReplaced:
					l.forget(key)
					l.entries[key] = h.begun(key, spec)
				}
			}
		case Unschedule:
			l.unschedule(h, op, results[i].(*UnscheduleResult))
		case *RunNow:
			l.runNow(h, op, results[i].(*RunNowResult))
		case *Redrive:
			l.redrive(h, l, op, results[i].(*DeadResult))
		case *PurgeDead:
			l.purge(h, l, op, results[i].(*DeadResult))
		}
	}
}

// unschedule removes an entry and its failed occurrences.
func (l *lives) unschedule(h *history, op Unschedule, r *UnscheduleResult) {
	found, claimed := false, false
	for key, x := range l.entries {
		if key.pool == op.Pool && key.tenant == op.Tenant && key.key == op.Key {
			found, claimed = true, claimed || x.state == jobClaimed
			l.forget(key)
		}
	}
	want(h, "unschedule knows the entry", r.Err == nil, found)
	want(h, "unschedule knows the claim", r.WasClaimed, claimed)
}

// runNow makes the queued entries that the operation selects due.
func (l *lives) runNow(h *history, op *RunNow, r *RunNowResult) {
	for key, x := range l.entries {
		selected := key == lifeKey{op.Pool, op.Tenant, op.Key, 0} || op.Key == "" && key.pool == op.Pool && strings.HasPrefix(key.key, op.KeyPrefix) &&
			cmp.Or(op.Tenant, key.tenant) == key.tenant && cmp.Or(op.Category, x.spec.Category) == x.spec.Category && cmp.Or(op.Group, x.spec.Group) == x.spec.Group
		if r.Err != nil || !selected || x.state != jobQueued {
			continue
		}
		// After the wall clock steps back, a retry can be due before its first due time. Only the state knows its backoff.
		if e := h.due.job(h.pools.byName(key.pool).tenant(key.tenant), key.key); x.soonest <= h.w && x.first > h.w && e != nil && e.first == x.first {
			continue
		}
		if x.rhythm.every > 0 && x.rhythm.left == 0 && x.first > h.w {
			x.rhythm.left, x.rhythm.resume = 1, x.first
		} else if x.rhythm.every > 0 && x.rhythm.resume == 0 && x.first > h.w { // the wall clock has stepped back
			x.rhythm.advanced += x.first.Sub(h.w)
		}
		x.first, x.soonest, x.latest = min(x.first, h.w), min(x.soonest, h.w), min(x.latest, h.w)
	}
}

// forget drops an entry; a claim on it is cancelled.
func (l *lives) forget(key lifeKey) {
	if x := l.entries[key]; x != nil {
		delete(l.claims, x.claim)
		delete(l.entries, key)
		l.exhume(x)
	}
}

func (h *history) begun(key lifeKey, spec JobSpec) *life {
	pool := h.poolPolicy(key.pool)
	retry := pool.Retry
	x := &life{
		lifeKey: key, spec: spec, rhythm: rhythmOf(pool, spec),
		state: jobQueued, first: spec.DueAt, most: cmp.Or(spec.MaxAttempts, retry.MaxAttempts, 5),
		base: cmp.Or(retry.Base, time.Second), max: cmp.Or(retry.Max, time.Hour),
	}
	if spec.Relative {
		x.first = h.w.Add(spec.DueIn)
	}
	x.soonest, x.latest = x.first, x.first
	return x
}

// newClaims checks and records the claims that polls returned.
func (l *lives) newClaims(h *history, e Entry, results []Result) {
	for i, op := range e.Ops {
		r, ok := results[i].(*NextDueResult)
		if !ok || r.Replayed {
			continue
		}
		for _, c := range r.Claims {
			occurrence := h.permits.lookup(c.Permit.Token).occurrence()
			x := l.entries[lifeKey{op.(*NextDue).Pool, c.Permit.Tenant, c.Key, occurrence}]
			if x == nil || x.state != jobQueued {
				h.Fatalf("claimed what is not queued: %+v", c)
			}
			x.state, x.claim, x.worker = jobClaimed, c.Permit.Token, op.(*NextDue).WorkerID
			x.attempts++
			x.lane = c.Permit.Lane
			x.settleFirst(c.DueAt)
			x.followPolicy(h)
			want(h, "attempt", c.Attempt, x.attempts)
			want(h, "first due time", c.DueAt, x.cameDue())
			catchUp, lost := x.rhythm.claimed(c.DueAt, h.w)
			want(h, "catch-up", c.CatchUp, catchUp)
			l.skipped[h.pools.byName(x.pool)] += lost
			want(h, "claimed when due", x.soonest <= h.highest, true) // it may have come due before the wall stepped back
			l.claims[x.claim] = x
		}
	}
}

// settleFirst learns when a rerun is due.
func (x *life) settleFirst(at Wall) {
	if x.loose && x.soonest <= at && at <= x.latest {
		x.first, x.soonest, x.latest, x.loose = at, at, at, false
	}
}

// compare checks that the state has the same entries as the model, in the same states.
func (l *lives) compare(h *history) {
	for _, p := range h.pools.list {
		want(h, "skipped by "+p.name, p.skipped, l.skipped[p])
		want(h, "swept by "+p.name, p.swept, l.swept[p])
	}
	for _, e := range h.due.jobs.list() {
		t := e.flow().tenant
		where := "entry " + t.pool.name + "/" + t.id + "/" + e.key
		x := l.entries[lifeKey{t.pool.name, t.id, e.key, e.occurrence}]
		if x == nil {
			h.Fatalf("%s came from nowhere", where)
		}
		x.seq, x.lane = e.seq, e.flow().lane.name
		x.settleFirst(e.first)
		want(h, where+" state", e.state, x.state)
		want(h, where+" attempts", e.attempts, x.attempts)
		want(h, where+" first due", e.first, x.first)
		want(h, where+" came due", e.firstDue(), x.cameDue())
		if !slices.Equal(e.history(), x.history) {
			h.Errorf("%s: history %v, want %v", where, e.history(), x.history)
		}
		if e.state == jobQueued && (e.due < x.soonest || e.due > max(x.latest, x.backsOff)) {
			h.Errorf("%s is due at %d, want between %d and %d", where, e.due, x.soonest, x.latest)
		}
		if e.state == jobClaimed {
			want(h, where+" claim", e.claim, x.claim.key())
		}
	}
	want(h, "entries", h.due.jobs.Len(), len(l.entries))
}

// groups is the law that a group stays paused until it is resumed, whatever happens to its entries
// and its tenant, and that no poll claims from it meanwhile.
type groups map[[3]string]bool

func (g groups) see(h *history, e Entry, results []Result) {
	paused := groups{}
	collection.Scan(h.due.pausedGroups, func(p pausedGroup) bool {
		paused[[3]string{p.tenant.pool.name, p.tenant.id, p.name}] = true
		return true
	})
	g.forget(func(key [3]string) bool { return h.removed[key[0]] && !paused[key] })
	for i, op := range e.Ops {
		switch op := op.(type) {
		case Pause:
			g.follow(h, op, results[i].(*PauseResult).Err)
		case ApplyPolicy: // an omitted pool may have been removed, and added again since
			g.forget(func(key [3]string) bool { return policy.FindPool(&op.Policy, key[0]) == nil && !paused[key] })
		}
	}
	g.forget(func(key [3]string) bool { return h.pools.byName(key[0]) == nil })
	for i := range e.Ops {
		if r, ok := results[i].(*NextDueResult); ok && !r.Replayed {
			for _, c := range r.Claims {
				want(h, "claimed from a paused group", g[[3]string{c.Permit.Pool, c.Permit.Tenant, c.Group}], false)
			}
		}
	}
	want(h, "paused groups", fmt.Sprint(paused), fmt.Sprint(g))
}

func (g groups) forget(which func(key [3]string) bool) {
	maps.DeleteFunc(g, func(key [3]string, _ bool) bool { return which(key) })
}

func (g groups) follow(h *history, op Pause, err *Error) {
	key := [3]string{op.Pool, op.Tenant, op.Name}
	switch {
	case op.Kind != TargetGroup || err != nil && err.Reason == PoolNotFound:
	case err != nil && err.Reason == UnknownTenant:
		want(h, "refused what is held", g[key], false)
	case err != nil:
		want(h, "refused a pause", err.Reason, LimitReached)
		want(h, "refused to hold what is not held", op.Resume || g[key], false)
	case op.Resume:
		delete(g, key)
	default:
		g[key] = true
	}
}
