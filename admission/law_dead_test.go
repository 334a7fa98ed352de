package admission

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// This file is the part of the law lives (law_entry_test.go) that models dead letters.

// fate is what failed attempts have recorded on an entry.
type fate struct {
	history []Attempt
	// place is the position among the dead letters, or 0 if it was never dead-lettered; died is
	// when.
	place int
	died  Instant
	// origin is when it came due before it was redriven.
	redriven bool
	origin   Wall
}

func (x *life) fail(outcome Outcome, at Wall) {
	x.history = append(slices.Clone(x.history), Attempt{Number: x.attempts, Outcome: outcome, EndedAt: at, WorkerID: x.worker})
	if len(x.history) > 8 {
		x.history = x.history[1:]
	}
}

func (x *life) cameDue() Wall {
	if x.redriven {
		return x.origin
	}
	return x.first
}

// dead models dead letters. They are ordered by when they were dead-lettered, and are removed by
// age, a redrive, a purge, or like any other entry.
type dead struct {
	graves map[string][]*life
	swept  map[*pool]int64
	deaths int
	// retention is each pool's dead_retention. A draining pool keeps its last value.
	retention map[string]time.Duration
	// cursors maps each returned cursor to the scan that it continues.
	cursors map[DeadCursor]walk
}

// walk is the rest of a scan of dead letters: the positions in (after, until].
type walk struct {
	after, until int
	due          Wall
}

func (d *dead) begin() {
	d.graves, d.swept, d.cursors = map[string][]*life{}, map[*pool]int64{}, map[DeadCursor]walk{}
	d.retention = map[string]time.Duration{}
}

func (d *dead) deadLetter(h *history, x *life) {
	d.deaths++
	x.state, x.place, x.died = jobDead, d.deaths, h.t
	d.graves[x.pool] = append(d.graves[x.pool], x)
}

func (d *dead) exhume(x *life) {
	d.graves[x.pool] = slices.DeleteFunc(d.graves[x.pool], func(y *life) bool { return x == y })
}

// keepOne drops the key's other dead occurrences if any run of its job makes up for them.
func (l *lives) keepOne(newest *life) {
	job := l.entries[lifeKey{newest.pool, newest.tenant, newest.key, 0}]
	if newest.letter == 0 || job == nil || job.rhythm.cadence.Name == "" {
		return
	}
	for _, x := range slices.Clone(l.graves[newest.pool]) {
		if x != newest && x.tenant == newest.tenant && x.key == newest.key {
			l.forget(x.lifeKey)
		}
	}
}

// trim drops the oldest dead occurrence of the same key if a new one exceeds a limit on entries.
func (l *lives) trim(h *history, occurrence *life) {
	p := h.pools.byName(occurrence.pool)
	lane, all, own := p.lane(occurrence.lane), int64(0), int64(0)
	holders := map[string]bool{}
	for key := range l.entries {
		if key.pool == occurrence.pool {
			all++
			holders[key.tenant] = true
			if key.tenant == occurrence.tenant {
				own++
			}
		}
	}
	belowShare := h.featureLevel.has(shareCounts) && (own-1)*int64(len(holders)) < lane.allowance(p.limits.Entries)
	if (all <= lane.allowance(p.limits.Entries) || belowShare) && own <= lane.allowance(p.limits.EntriesPerTenant) {
		return
	}
	for _, x := range l.graves[occurrence.pool] {
		if x.letter != 0 && x.tenant == occurrence.tenant && x.key == occurrence.key {
			l.forget(x.lifeKey)
			l.swept[p]++
			return
		}
	}
}

// sweeps drops the dead letters that are past their retention by the cluster clock.
func (l *lives) sweeps(h *history, e Entry, results []Result) {
	var pools []PoolPolicy
	for i, op := range e.Ops { // a pool that drains keeps its last settings, which may be of this log entry
		if op, ok := op.(ApplyPolicy); ok && results[i].(*PolicyResult).Changed {
			pools = append(pools, op.Policy.Pools...)
		}
	}
	for _, p := range append(pools, h.policy.Pools...) {
		l.retention[p.Name] = cmp.Or(p.DeadRetention, 7*24*time.Hour)
	}
	for pool, deadLetters := range l.graves {
		for _, x := range slices.Clone(deadLetters) {
			if h.t.Sub(x.died) >= l.retention[pool] {
				l.forget(x.lifeKey)
				l.swept[h.pools.byName(pool)]++
			}
		}
	}
}

// walk returns up to limit dead letters that match f. It checks the result's count, and that it has
// a cursor if and only if the scan is unfinished.
func (d *dead) walk(h *history, pool string, f DeadFilter, limit int, from DeadCursor, r *DeadResult) (found []*life, at walk) {
	p := h.pools.byName(pool)
	if unknown := p == nil || f.Lane != "" && p.lane(f.Lane) == nil; unknown || r.Err != nil {
		want(h, "a pool or lane that is not there is an error", r.Err != nil, unknown)
		return nil, walk{}
	}
	at, more := walk{until: d.deaths}, false
	if from != (DeadCursor{}) {
		at = d.cursors[from]
	}
	for _, x := range d.graves[pool] {
		if x.place <= at.after || x.place > at.until {
			continue
		}
		if more = len(found) == limit; more {
			break
		}
		at.after = x.place
		last := x.history[len(x.history)-1].Outcome
		if (f.Tenant == "" || f.Tenant == x.tenant) && (f.Lane == "" || f.Lane == x.lane) && (f.Group == "" || f.Group == x.spec.Group) &&
			strings.HasPrefix(x.key, f.KeyPrefix) && (f.Outcome == 0 || f.Outcome == last) {
			found = append(found, x)
		}
	}
	want(h, "dead entries found", r.Count, len(found))
	want(h, "more dead entries", r.Next != DeadCursor{}, more)
	return found, at
}

func (d *dead) redrive(h *history, l *lives, op *Redrive, r *DeadResult) {
	start := max(h.w, d.cursors[op.From].due)
	found, at := d.walk(h, op.Pool, op.Filter, op.Limit, op.From, r)
	due := func(n int) Wall {
		if op.PerSecond == 0 {
			return start
		}
		return start + Wall(int64(n)*1e9/op.PerSecond)
	}
	for n, x := range found {
		d.exhume(x)
		x.origin, x.redriven = x.cameDue(), true
		x.state, x.attempts, x.unstarted = jobQueued, 0, 0
		x.first, x.soonest, x.latest = due(n), due(n), due(n)
	}
	if op.PerSecond > 0 {
		at.due = due(len(found))
	}
	h.cursor(d, r, at)
}

func (d *dead) purge(h *history, l *lives, op *PurgeDead, r *DeadResult) {
	found, at := d.walk(h, op.Pool, op.Filter, op.Limit, op.From, r)
	for _, x := range found {
		l.forget(x.lifeKey)
	}
	h.cursor(d, r, at)
}

// cursor records the result's cursor for a later call.
func (h *history) cursor(d *dead, r *DeadResult, at walk) {
	if r.Next != (DeadCursor{}) {
		d.cursors[r.Next] = at
	}
}
