package admission

import (
	"fmt"
	"math/big"
	"slices"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
)

// This file has the laws of shed reasons and grant order, and the recount that they compare with.

// sheds is the law that every (tenant, lane) with unserved due entries is reported with one reason,
// the first that applies; totals equal a recount; and lists have the requested length [I12]. Work
// that no reason holds is served: a poll with room left leaves only work behind a cycle limit [I8].
//
// After the wall clock steps back, entries that are no longer due keep their positions. They cannot
// be recounted, so the law is skipped.
type sheds struct{}

func (sheds) see(h *history, e Entry, results []Result) {
	if h.w < h.highest {
		return
	}
	calls, ids := map[string]*NextDueResult{}, map[[2]string]bool{}
	for i, op := range e.Ops {
		if op, ok := op.(*NextDue); ok {
			id := [2]string{op.Pool, op.RequestID}
			if op.RequestID == "" || !ids[id] { // a duplicate replays the first
				calls[op.Pool] = results[i].(*NextDueResult)
			}
			ids[id] = true
		}
	}
	for _, p := range h.pools.list {
		call := calls[p.name]
		if call != nil && (call.Err != nil || call.Replayed) {
			call = nil
		}
		h.checkHeld(p.name, call)
	}
}

// checkHeld compares the held work that a pool reports with a recount.
func (h *history) checkHeld(pool string, call *NextDueResult) {
	r := h.recount(pool)
	if !r.plain() { // TestTrueExplanations covers the reasons in other pools, and TestAgree bounds their counts
		h.tally.Held(h.Shedding(h.t, h.w, SheddingQuery{Pool: pool, HeldRows: 1000, Call: call}).Held)
		return
	}
	due, paused := r.due()
	for key := range paused {
		due[key] += 0
	}
	wanted, totals := map[[2]string]string{}, map[Reason]int64{}
	for key, n := range due {
		why := r.reason(key[0], key[1])
		if n == 0 || why == Paused { // the remaining entries are in paused groups
			why, n = Paused, n+paused[key]
		}
		held := why != ReasonNone
		why = r.callReason(key, why, call)
		if !held && why == ReasonNone && r.asks(key, call) && !h.gaveUp(pool) {
			h.Fatalf("%v was not served though nothing holds it", key)
		}
		if why != ReasonNone {
			wanted[key] = fmt.Sprint(why, " ", n)
			totals[why]++
		}
	}
	all := h.Shedding(h.t, h.w, SheddingQuery{Pool: pool, HeldRows: 1000, Call: call})
	h.tally.Held(all.Held)
	got := map[[2]string]string{}
	for _, row := range all.Held {
		got[[2]string{row.Tenant, row.Lane}] = fmt.Sprint(row.Reason, " ", row.Due)
	}
	want(h, "held rows", fmt.Sprint(got), fmt.Sprint(wanted))
	want(h, "each held once", len(all.Held), len(got))
	reported := map[Reason]int64{}
	for _, row := range all.Totals {
		reported[row.Reason] += row.Tenants
	}
	want(h, "held totals", fmt.Sprint(reported), fmt.Sprint(totals))
	h.checkHeldLists(pool, call, all.Held)
}

// gaveUp reports whether a wait in the pool ended without a permit in the last log entry. It may
// have reserved tokens until then.
func (h *history) gaveUp(pool string) bool {
	return slices.ContainsFunc(h.Ended(), func(end WaitEnd) bool {
		return end.Pool == pool && end.Result.Decision.Shed != nil
	})
}

// callReason returns why a poll left a tenant's due entries, given the reason that applies without
// the poll.
func (r *recount) callReason(key [2]string, why Reason, call *NextDueResult) Reason {
	if !r.asks(key, call) {
		return why
	}
	why = firstReason(why, call.refused)
	if most := nodePartOf(r.policy, call.op.Node, key[0]); most > 0 && r.h.onNode(r.policy.Name, key[0], call.op.Node.ID) >= most {
		why = firstReason(why, NodeCap)
	}
	if policy.Lanes(r.policy)[rankOf(r.policy, key[1])].Batch.Only && !call.op.Batch {
		why = firstReason(why, BatchOnly)
	}
	if why != ReasonNone {
		return why
	}
	inLane := int64(0)
	got := int64(0)
	batch := int32(0)
	for _, c := range call.Claims {
		first := c.Batch == 0 || c.Batch != batch
		batch = c.Batch
		if first && c.Permit.Lane == key[1] {
			inLane++
			if c.Permit.Tenant == key[0] {
				got++
			}
		}
	}
	limit := int64(0)
	if len(r.policy.Lanes) > 0 {
		limit = r.policy.Lanes[rankOf(r.policy, key[1])].TenantCycleLimit
	}
	switch {
	case limit > 0 && got >= limit:
		return CycleCap
	case call.op.limits(key[1], inLane):
		return CycleCap
	case call.full:
		return BatchFull
	}
	return ReasonNone
}

// asks reports whether the poll covers the tenant and lane.
func (r *recount) asks(key [2]string, call *NextDueResult) bool {
	return call != nil && call.lanes[rankOf(r.policy, key[1])] && (call.op.Tenant == "" || call.op.Tenant == key[0])
}

// checkHeldLists checks that truncated and per-tenant lists are subsets of the full list.
func (h *history) checkHeldLists(pool string, call *NextDueResult, all []HeldTenant) {
	tenants := map[string]bool{}
	for _, row := range all {
		tenants[row.Tenant] = true
	}
	short := h.Shedding(h.t, h.w, SheddingQuery{Pool: pool, HeldRows: 1, Call: call})
	shown := map[string]bool{}
	for _, row := range short.Held {
		shown[row.Tenant] = true
		want(h, "short list is part of the whole", slices.Contains(all, row), true)
	}
	want(h, "tenants shown", len(shown), min(len(tenants), 1))
	want(h, "more", short.More, len(tenants) > 1)
	for _, tenant := range tenantNames {
		own := h.Shedding(h.t, h.w, SheddingQuery{Pool: pool, Tenant: tenant, Call: call}).Held
		others := slices.DeleteFunc(slices.Clone(all), func(row HeldTenant) bool { return row.Tenant != tenant })
		want(h, "a tenant's own rows", fmt.Sprint(own), fmt.Sprint(others))
	}
}

// sorted is the law that the grants of one poll are ordered by lane, then class [I8].
type sorted struct{}

func (sorted) see(h *history, e Entry, results []Result) {
	for _, p := range h.pools.list {
		h.checkSorted(h.poolPolicy(p.name), e, slices.DeleteFunc(slices.Clone(h.grants), func(g given) bool { return g.turnless() }))
	}
}

func (h *history) checkSorted(p *PoolPolicy, e Entry, grants []given) {
	grants = slices.DeleteFunc(grants, func(g given) bool { return g.Pool != p.Name || g.shared })
	polls := slices.DeleteFunc(slices.Clone(e.Ops), func(op Op) bool {
		n, ok := op.(*NextDue)
		return !ok || n.Pool != p.Name
	})
	classes := h.classesOf(p, grants)
	last, lastClass := 0, entitled
	for i, g := range grants {
		if letIn(g, grants[:i]) || h.gaveUpSlot(grants[:i]) || hasMinShare(p, g.Lane) {
			continue
		}
		rank, class := rankOf(p, g.Lane), classes[i]
		if len(polls) <= 1 && (rank < last || rank == last && class < lastClass) {
			h.Errorf("%s was granted in lane %d and class %d after lane %d and class %d", g.Tenant, rank, class, last, lastClass)
		}
		last, lastClass = rank, class
	}
}

// letIn reports whether g took a lock that an earlier grant in the log entry freed at once. Such a
// grant may belong to a higher lane.
func letIn(g given, before []given) bool {
	a, ok := g.op.(*Acquire)
	return ok && a.LockKey != "" && slices.ContainsFunc(before, func(b given) bool {
		by, ok := b.op.(*Acquire)
		return ok && b.State == PermitSpent && by.LockKey == a.LockKey && b.Pool == g.Pool && b.Tenant == g.Tenant
	})
}

// gaveUpSlot reports whether one of the grants took the last tokens of a tenant with a reported backlog. The slots
// that were kept for that backlog are then free, also for a higher lane.
func (h *history) gaveUpSlot(grants []given) bool {
	return slices.ContainsFunc(grants, func(g given) bool {
		return slices.ContainsFunc(h.pools.byName(g.Pool).tenant(g.Tenant).flows, func(f *flow) bool {
			return f.tenant.config.preferred > 0 && f.row.sources[fromReports].state == heldFor(TenantRate)
		})
	})
}

// classesOf recomputes the class of each of a pool's grants in this log entry.
func (h *history) classesOf(p *PoolPolicy, grants []given) (classes []classKind) {
	active := h.actives()
	for _, g := range grants {
		if g.takesSlot() {
			active[[3]string{g.Pool, g.Lane, g.Tenant}]--
		}
	}
	for _, g := range grants {
		class := borrowing
		if isEntitled(p, active, g.Tenant, g.Lane) {
			class = entitled
		}
		classes = append(classes, class)
		if g.takesSlot() {
			active[[3]string{g.Pool, g.Lane, g.Tenant}]++
		}
	}
	return classes
}

// isEntitled reports whether the tenant has fewer than preferred_active permits in this lane and
// higher lanes.
func isEntitled(p *PoolPolicy, active actives, tenant, lane string) bool {
	inHigher := int64(0)
	for _, l := range policy.Lanes(p)[:rankOf(p, lane)+1] {
		inHigher += active.count(p.Name, l.Name, tenant)
	}
	_, preferred, _ := settingsOf(p, tenant)
	return preferred > inHigher
}

// recount derives why a pool holds due entries from only its rows and policy, in exact arithmetic.
type recount struct {
	h      *history
	pool   *pool
	policy *PoolPolicy
	active actives
}

func (h *history) recount(pool string) *recount {
	return &recount{h, h.pools.byName(pool), h.poolPolicy(pool), h.actives()}
}

// plain reports whether due entries are the only demand, no lane yields, and no job waits for a run of its key.
func (r *recount) plain() bool {
	for _, e := range r.h.due.jobs.list() {
		if t := e.flow().tenant; t.pool == r.pool && e.state == jobQueued && r.h.due.keyRuns(t, e.key) {
			return false
		}
	}
	return r.pool.waiting == 0 && !r.pool.yields && r.pool.reports.Len() == 0 && !r.pool.leased(r.h.t)
}

// due counts the queued entries that are due, by tenant and lane, except those that wait for a full
// batch. Entries of paused groups are counted separately.
func (r *recount) due() (n, paused map[[2]string]int64) {
	n, paused = map[[2]string]int64{}, map[[2]string]int64{}
	oldest := map[[2]string]Wall{}
	for _, e := range r.h.due.jobs.list() {
		f := e.flow()
		if f.tenant.pool == r.pool && e.state == jobQueued && max(e.first, e.due) <= r.h.w {
			key := [2]string{f.tenant.id, f.lane.name}
			if _, held := r.h.due.pausedGroups.Get(pausedGroup{f.tenant, e.queue.group}); held {
				paused[key]++
			} else if n[key]++; n[key] == 1 || e.first < oldest[key] {
				oldest[key] = e.first
			}
		}
	}
	for key, due := range n {
		if rules := policy.Lanes(r.policy)[rankOf(r.policy, key[1])].Batch; due < rules.Size && oldest[key].Add(rules.Linger) > r.h.w {
			if paused[key] > 0 { // reported with the paused entries
				paused[key] += due
			}
			delete(n, key)
		}
	}
	return n, paused
}

// reason returns the first reason, by precedence, that holds a permit of cost 1.
func (r *recount) reason(tenant, lane string) Reason { return r.reasonFor(tenant, lane, 1) }

// reasonFor is reason for any cost.
func (r *recount) reasonFor(tenant, lane string, cost int64) Reason {
	why := ReasonNone
	because := func(holds bool, reason Reason) {
		if holds && (why == ReasonNone || reason < why) {
			why = reason
		}
	}
	t := r.pool.tenants.Get(tenant)
	because(t != nil && t.row.paused || r.pool.lane(lane).paused, Paused)
	maxActive, _, _ := settingsOf(r.policy, tenant)
	because(maxActive > 0 && r.active.count(r.policy.Name, "", tenant) >= maxActive, TenantCap)
	because(laneCapReached(r.policy, r.active, tenant, lane), LaneCap)
	because(r.slotsTaken(lane), PoolCap)
	for _, b := range r.policy.Buckets {
		state, lent := r.stored(tenant, b.Name)
		leave, rate := int64(0), TenantRate
		if b.Scope == ScopePool {
			rate = PoolRate
			for rank := range r.policy.Lanes[:min(rankOf(r.policy, lane)+1, len(r.policy.Lanes))] {
				leave = max(leave, r.policy.Lanes[rank].LeaveTokens[b.Name])
			}
		}
		own := bucketOf(r.policy, b, tenant)
		asked := cost
		if b.PerPermit {
			asked = 1
		}
		short := r.level(own, state, lent)-leave < asked
		because(own.Blocked, Blocked)
		because(short && own.OneShot, Exhausted)
		because(short && !own.OneShot && !own.Blocked, rate)
		because(state.PausedByHand || r.h.t < state.PausedUntil, ProviderPaused)
		for rank, pause := range state.LanePauses {
			because(rank <= rankOf(r.policy, lane) && r.h.t < pause.Until, ProviderPaused)
		}
	}
	return why
}

// slotsTaken reports whether the pool's max_active, or a leave_slots limit on the lane, is reached.
func (r *recount) slotsTaken(lane string) bool {
	if r.policy.MaxActive == 0 {
		return false
	}
	taken := r.active.count(r.policy.Name, "", "") >= r.policy.MaxActive
	used := int64(0)
	for rank := len(policy.Lanes(r.policy)) - 1; rank >= 0; rank-- {
		l := policy.Lanes(r.policy)[rank]
		used += r.active.count(r.policy.Name, l.Name, "")
		if rank <= rankOf(r.policy, lane) && l.LeaveSlots > 0 && used >= r.policy.MaxActive-l.LeaveSlots {
			taken = true
		}
	}
	return taken
}

// stored returns the row of a POOL or TENANT bucket, and what it has lent.
func (r *recount) stored(tenant, name string) (row BucketRow, lent int64) {
	t := r.pool.tenant(tenant)
	for b := range t.buckets(r.h.t).All(limit.AllScopes) {
		switch {
		case b.Name() != name:
		case b.Scope() == ScopePool:
			return r.pool.buckets.Row().Pool[b.Index()], b.Lent()
		case t.registered():
			return t.row.account.Rows()[b.Index()], b.Lent()
		}
	}
	return BucketRow{}, 0
}

// level returns the whole tokens in a bucket now.
func (r *recount) level(spec BucketPolicy, b BucketRow, lent int64) int64 {
	if spec.Blocked {
		return 0
	}
	used := new(big.Rat).SetInt64(b.Used - lent)
	if period := int64(spec.Period); period > 0 {
		back := big.NewRat(b.Rem, period)
		if r.h.t > b.At && !b.PausedByHand {
			refilled := new(big.Rat).Mul(big.NewRat(int64(r.h.t-b.At), period), new(big.Rat).SetInt64(spec.Refill))
			back.Add(back, refilled)
		}
		used.Sub(used, back)
	}
	if used.Sign() <= 0 {
		return spec.Capacity - lent
	}
	whole := new(big.Int).Add(used.Num(), new(big.Int).Sub(used.Denom(), big.NewInt(1))) // round up
	return spec.Capacity - lent - whole.Div(whole, used.Denom()).Int64()
}
