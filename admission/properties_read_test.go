package admission

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// These property tests compare reads with decisions and recounts, after random histories.

// Explain agrees with Decide, lists the same blocking limits, counts the tenants ahead as a recount
// does, and changes nothing.
func TestExplanationsAgreeWithDecisions(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		op := h.drawAcquire(t)
		op.MaxWait, op.IssuedAt, op.RequestID, op.Backlog = 0, 0, "", 0
		before := h.Snapshot().Digest()
		e, err := h.Explain(h.t, h.w, &ExplainQuery{Request: *op})
		decided := h.Decide(h.t, op)
		if !reflect.DeepEqual(err, decided.Err) {
			t.Fatalf("explained %v, decided %v", err, decided.Err)
		}
		if err != nil {
			return
		}
		a := &pendingAcquire{op: op}
		h.prepareAcquire(a, h.t)
		leftToLog := h.checkLimits(a.flow, op.need(), h.t).asides.stale // Explain reports what holds it until then
		if !h.pools.byName(op.Pool).shadow && !leftToLog && !reflect.DeepEqual(e.Shed, decided.Decision.Shed) {
			t.Fatalf("explained %+v, decided %+v", e.Shed, decided.Decision.Shed)
		}
		blocking := []Limit(nil)
		for _, l := range e.Limits {
			if l.Reason != ReasonNone {
				blocking = append(blocking, l.Limit)
			}
		}
		if e.Shed != nil && !slices.Equal(blocking, e.Shed.Blocking) {
			t.Fatalf("limits that block: %+v, of the refusal: %+v", blocking, e.Shed.Blocking)
		}
		h.checkAhead(t, e)
		want(t, "digest after explaining", h.Snapshot().Digest(), before)
	})
}

// checkAhead recounts the tenants ahead of a request that is not queued.
func (h *history) checkAhead(t tester, e *Explanation) {
	p := h.pools.byName(e.Pool)
	own := p.tenant(e.Tenant).flow(p.lane(e.Lane))
	var due, waiting int64
	for _, other := range p.tenants.Unordered() {
		f := other.flow(own.lane)
		if f == own || f.row == nil {
			continue
		}
		for src := range queuedSources {
			at := f.row.sources[src].state
			if !at.queued() || at.class() > own.kind() {
				continue
			}
			tag := f.row.sources[src].key
			if src == fromJobs {
				tag = f.lane.classes[at.class()].Tag(f.storedAs(src), tag)
			}
			if at.class() == own.kind() && tag > e.Line.Tag {
				continue
			}
			if src == fromJobs {
				due++
			} else {
				waiting++
			}
		}
	}
	want(t, "due ahead", e.Line.Due, due)
	want(t, "waiting ahead", e.Line.Waiting, waiting)
	want(t, "shown", len(e.Line.First), int(min(due+waiting, aheadShown)))
	want(t, "own waiters", e.Line.Own, own.queued[0]+own.queued[1])
}

// A View keeps the rows that Shedding returned when it was taken, however the state changes. Its
// retry_after is the same or absent.
func TestViewsDoNotChange(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		type shot struct {
			*View
			want []HeldTenant
		}
		var shots []shot
		for _, p := range h.policy.Pools {
			view, err := h.View(h.t, h.w, p.Name)
			if err != nil {
				t.Fatal(err)
			}
			all := h.Shedding(h.t, h.w, SheddingQuery{Pool: p.Name, HeldRows: 1000, Unclaimed: true})
			want(t, "lanes and totals", fmt.Sprint(view.Lanes, view.Totals, view.At, view.Index), fmt.Sprint(all.Lanes, all.Totals, all.At, all.Index))
			named := slices.Collect(view.All(HeldFilter{}))
			h.NameLimits(h.t, h.w, p.Name, named)
			for i, row := range all.Held {
				if !slices.ContainsFunc(named, func(o HeldTenant) bool { return byName(row, o) == 0 && o.Limit == row.Limit }) {
					t.Fatalf("%+v has another limit in the view: %+v", row, named)
				}
				if row.Limit == "" && row.Reason != WorkerWait {
					t.Fatalf("%+v names no limit", row)
				}
				all.Held[i].Limit = ""
			}
			shots = append(shots, shot{view, all.Held})
		}
		for range rapid.IntRange(0, 3).Draw(t, "entries since") {
			h.apply(h.next(t, 6))
		}
		for _, s := range shots {
			got := slices.Collect(s.All(HeldFilter{}))
			for i, row := range got {
				if j := slices.IndexFunc(s.want, func(o HeldTenant) bool { return byName(row, o) == 0 }); j >= 0 && row.RetryAfter == Absent {
					got[i].RetryAfter = s.want[j].RetryAfter
				}
			}
			slices.SortFunc(got, byName)
			slices.SortFunc(s.want, byName)
			want(t, "held rows", fmt.Sprint(got), fmt.Sprint(s.want))
			checkViewParts(t, s.View)
		}
	})
}

func byName(a, b HeldTenant) int {
	return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Lane, b.Lane))
}

// checkViewParts checks a View's filtered and top lists against its full list.
func checkViewParts(t *rapid.T, v *View) {
	all := slices.Collect(v.All(HeldFilter{}))
	for _, total := range v.Totals {
		want(t, "rows of "+total.Reason.String(), int64(len(slices.Collect(v.All(HeldFilter{Reason: total.Reason})))), total.Tenants)
	}
	held := map[string]int64{}
	for _, row := range all {
		held[row.Tenant] += row.Due + row.Waiting
		for _, f := range []HeldFilter{{Tenant: row.Tenant}, {Lane: row.Lane}, {Reason: row.Reason}} {
			part := slices.Collect(v.All(f))
			others := slices.DeleteFunc(slices.Clone(all), func(o HeldTenant) bool {
				return f.Tenant != "" && o.Tenant != f.Tenant || f.Lane != "" && o.Lane != f.Lane ||
					f.Reason != ReasonNone && o.Reason != f.Reason
			})
			want(t, fmt.Sprintf("rows of %+v", f), fmt.Sprint(part), fmt.Sprint(others))
		}
	}
	n := rapid.IntRange(1, 3).Draw(t, "top")
	top := v.Top(n, HeldFilter{})
	want(t, "top tenants", len(top), min(n, len(held)))
	for i, one := range top {
		want(t, "held of "+one.Tenant, one.Due+one.Waiting, held[one.Tenant])
		if i > 0 && top[i-1].Due+top[i-1].Waiting < held[one.Tenant] {
			t.Errorf("%s comes after %s", one.Tenant, top[i-1].Tenant)
		}
		delete(held, one.Tenant)
	}
	for tenant, n := range held {
		if len(top) > 0 && n > top[len(top)-1].Due+top[len(top)-1].Waiting {
			t.Errorf("%s with %d is not among the top", tenant, n)
		}
	}
}

// A poll for only a held row's tenant and lane succeeds at the row's retry_after, and not a
// millisecond earlier [I12].
func TestHeldRetryAfterComesTrue(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		for _, p := range h.pools.list {
			if h.w < h.highest { // entries counted as due may not be, after the wall clock steps back
				return
			}
			if !p.quiet(h.t) {
				continue
			}
			for _, row := range h.Shedding(h.t, h.w, SheddingQuery{Pool: p.name, HeldRows: 1000}).Held {
				if row.RetryAfter == Absent || p.lane(row.Lane).batch.Size > 0 { // a batch may linger
					continue
				}
				poll := &NextDue{Pool: p.name, MaxItems: 1, Tenant: row.Tenant, Lanes: []string{row.Lane}}
				claims := func(after time.Duration) int {
					_, results := h.whatIf(t, after, poll)
					return len(results[0].(*NextDueResult).Claims)
				}
				want(t, fmt.Sprintf("claims at %+v", row), claims(row.RetryAfter), 1)
				want(t, fmt.Sprintf("claims before %+v", row), claims(row.RetryAfter-time.Millisecond), 0)
			}
		}
	})
}

// A refusal's earliest_expiry is the first expiry among the permits that hold a blocking limit. It
// has poll_after if and only if it has no retry_after and could still succeed.
func TestEarliestExpiryAndPollAfter(t *testing.T) {
	withHistory(t, func(t *rapid.T, h *history) {
		op := h.drawAcquire(t)
		op.IssuedAt = 0
		d := h.Decide(h.t, op)
		if d.Err != nil || d.Decision.Shed == nil {
			return
		}
		shed, at := d.Decision.Shed, time.Duration(Absent)
		for i, l := range shed.Blocking {
			if l.Scope == ScopeTenant || l.Scope == ScopeKey {
				shed.Blocking[i].Reserve, l.Reserve = 0, 0 // a set-aside, which passes
			}
			if l.Holders == 0 && !h.lentAway(op, l) {
				continue
			}
			collection.Scan(h.permits.live, func(i permitItem) bool {
				left := ceilMillis(max(i.row.expires.Sub(h.lease()), 0))
				if h.holdsLimit(i.row, op, shed.Lane, l) && (at == Absent || left < at) {
					at = left
				}
				return true
			})
		}
		if shed.EarliestExpiry != at {
			t.Fatalf("%+v: earliest expiry %s, want %s: %+v", op, shed.EarliestExpiry, at, shed.Blocking)
		}
		advice := time.Duration(Absent)
		if shed.RetryAfter == Absent && !h.hopeless(op, shed) {
			if advice = longestPoll; at != Absent {
				advice = min(advice, max(at, time.Millisecond))
			}
			h.tally["advised to poll"]++
		}
		want(t, "poll after", shed.PollAfter, advice)
	})
}

// lentAway reports whether a bucket cannot serve the request until sidecars' token leases end.
func (h *history) lentAway(op *Acquire, l Limit) bool {
	b := h.bucketNamed(op, l)
	if b == nil || b.Shortage(l.Capacity+1, 0) != limit.Temporary || l.Asked > l.Capacity-l.Reserve {
		return false
	}
	lent := int64(0)
	collection.Scan(h.permits.live, func(i permitItem) bool {
		if t := i.row.flow.tenant; i.row.shareAsked > 0 && t.pool.name == op.Pool && (b.Scope() == ScopePool || t.id == op.Tenant) && i.row.holdsOf(b) {
			lent += i.row.Cost
		}
		return true
	})
	return lent+l.Asked+l.Reserve > l.Capacity
}

// bucketNamed returns the bucket that l refers to, or nil.
func (h *history) bucketNamed(op *Acquire, l Limit) *limit.Bucket {
	for b := range h.pools.byName(op.Pool).tenant(op.Tenant).buckets(h.t).All(limit.AllScopes) {
		if b.Name() == l.Name && b.Scope() == l.Scope {
			return &b
		}
	}
	return nil
}

// holdsLimit reports whether the permit counts against l, a limit that blocks the request in the
// lane.
func (h *history) holdsLimit(p *permitRow, op *Acquire, lane string, l Limit) bool {
	t, cfg := p.flow.tenant, h.poolPolicy(op.Pool)
	if t.pool.name != op.Pool || l.Scope == ScopeTenant && t.id != op.Tenant {
		return false
	}
	active := h.actives()
	from := func(tenant string, rank int) (n int64) {
		for _, below := range policy.Lanes(cfg)[rank:] {
			n += active.count(op.Pool, below.Name, tenant)
		}
		return n
	}
	if spec := h.bucketNamed(op, l); spec != nil {
		return p.shareAsked > 0 && p.holdsOf(spec)
	}
	switch l.Name {
	case "lock_key":
		return p.lock == op.LockKey
	case "dedupe_key":
		return p.dedupeKey == op.DedupeKey
	case "max_active", "preferred_active":
		return !p.Slotless
	}
	for rank, above := range policy.Lanes(cfg)[:rankOf(cfg, lane)+1] {
		counts := !p.Slotless && rankOf(cfg, p.flow.lane.name) >= rank
		leaves := l.Name == "leave_slots" && above.LeaveSlots == l.Reserve && from("", rank) == l.Used
		capped := l.Name == "lane_max_active" && laneCapsOf(cfg, op.Tenant)[above.Name] == l.Capacity && from(op.Tenant, rank) == l.Used
		if counts && (leaves || capped) {
			return true
		}
	}
	return false
}

// hopeless reports whether only a policy change could let the request succeed.
func (h *history) hopeless(op *Acquire, shed *Shed) bool {
	if shed.Reason == Exhausted && !h.featureLevel.has(shedExhaustedWaiters) {
		return true // level 1 keeps an exhausted waiter, and gives its reason to the requests behind it
	}
	cfg := h.poolPolicy(op.Pool)
	for _, l := range shed.Blocking {
		if l.Name == "dedupe_key" && l.Holders == 0 || l.Name == "batch.only" {
			return true
		}
		for _, b := range cfg.Buckets {
			own := bucketOf(cfg, b, op.Tenant)
			short := l.Used+l.Asked+l.Reserve > l.Capacity
			if b.Name == l.Name && (own.Blocked || own.OneShot && short || l.Asked > l.Capacity-l.Reserve) {
				return true
			}
		}
	}
	return false
}
