package admission

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// This file checks the bounds on what a token bucket grants.

// rates is the law that in any interval a bucket grants at most its capacity plus the interval's
// refill [I1]. It records every grant and sums every interval.
//
// Unspent tokens are deducted at the time of the grant (at level 1, of the release, which hides
// late refunds). Overspending is not counted, because it was not granted. If an operator changes
// the bucket, an interval uses the highest capacity and rate that applied. Lowering a capacity
// forgives the usage above it, so it starts a new history.
type rates struct {
	buckets map[string]*bucketHistory
	permits map[Token]paid
	policy  Policy
	rows    map[string][]TenantPolicy // by pool
}

// paid is a grant and the buckets that were charged its cost. They get the refund, even if their
// way of charging has changed since.
type paid struct {
	given
	at     Instant
	byCost map[string]bool
	// reported is the actual cost of its latest release.
	reported int64
	// lent holds the buckets that a token lease has leased from.
	lent map[string]*bucketHistory
}

type bucketHistory struct {
	spec   BucketPolicy // with the greatest capacity and rate so far
	events []bucketEvent
	// grants finds the event of a permit granted at level 2.
	grants map[Token]int
	loans
}

type bucketEvent struct {
	at     Instant
	tokens int64
}

func (r *rates) see(h *history, e Entry, results []Result) {
	if r.buckets == nil {
		r.buckets, r.permits = map[string]*bucketHistory{}, map[Token]paid{}
		r.rows = map[string][]TenantPolicy{}
	}
	for i, op := range e.Ops {
		switch op := op.(type) {
		case ApplyPolicy:
			if results[i].(*PolicyResult).Changed {
				r.policy = op.Policy
				r.adoptPolicy(h.t)
			}
		case *PutTenants:
			if results[i].(*PutTenantsResult).Err == nil {
				r.adoptRows(op)
				r.adoptPolicy(h.t)
			}
		}
	}
	for pool := range r.rows {
		if h.pools.byName(pool) == nil {
			delete(r.rows, pool)
		}
	}
	r.endShares(h, e, results)
	for i, op := range e.Ops {
		switch op := op.(type) {
		case *Release:
			r.giveBack(h, op, results[i].(*ReleaseResult))
		case *Renew:
			r.lower(h, op, results[i].(*RenewResult))
		case *Take:
			r.taken(h, op, results[i].(*TakeResult), false)
		}
	}
	defer func() { // after all grants
		for i, op := range e.Ops {
			if op, ok := op.(*Take); ok {
				r.taken(h, op, results[i].(*TakeResult), true)
			}
		}
		for name, b := range r.buckets {
			b.checkSpent(h, name)
		}
	}()
	for _, g := range h.grants {
		if g.free {
			continue
		}
		r.permits[g.Token] = paid{given: g, at: h.t, byCost: map[string]bool{}, lent: map[string]*bucketHistory{}}
		for name, b := range r.charged(h, g) {
			switch {
			case b.spec.PerPermit && !g.shared:
				b.addEstimate(h, name, g.Token, 1)
			case !b.spec.PerPermit:
				r.permits[g.Token].byCost[name] = true
				if op, ok := g.op.(*LeaseShare); ok {
					b.grant(h, name, g.cost)
					r.lend(h, op, r.permits[g.Token], name, b)
				} else {
					b.addEstimate(h, name, g.Token, g.cost)
				}
			}
		}
	}
}

// charged returns the histories of the buckets that a permit is charged to.
func (r *rates) charged(h *history, g given) map[string]*bucketHistory {
	found := map[string]*bucketHistory{}
	for _, b := range h.poolPolicy(g.Pool).Buckets {
		if share, ok := g.op.(*LeaseShare); ok && share.Buckets != "" && !share.Buckets.Has(b.Name) {
			continue
		}
		key := bucketKey(g.Pool, b, g.Tenant)
		found[key] = r.bucket(h, g.Pool, b, g.Tenant)
	}
	return found
}

func (r *rates) bucket(h *history, pool string, b BucketPolicy, tenant string) *bucketHistory {
	key := bucketKey(pool, b, tenant)
	if r.buckets[key] == nil {
		r.buckets[key] = &bucketHistory{spec: bucketOf(h.poolPolicy(pool), b, tenant)}
	}
	return r.buckets[key]
}

func bucketKey(pool string, b BucketPolicy, tenant string) string {
	if b.Scope == ScopePool {
		tenant = ""
	}
	return fmt.Sprintf("%s/%s/%s", pool, b.Name, tenant)
}

// bucketOf returns a bucket's settings with the tenant's override applied.
func bucketOf(p *PoolPolicy, b BucketPolicy, tenant string) BucketPolicy {
	i := slices.IndexFunc(p.Overrides, func(o TenantPolicy) bool { return o.ID == tenant })
	if i < 0 || b.Scope == ScopePool {
		return b
	}
	own, ok := p.Overrides[i].Buckets[b.Name]
	if !ok {
		return b
	}
	b.Capacity, b.Refill, b.Period = cmp.Or(own.Capacity, b.Capacity), cmp.Or(own.Refill, b.Refill), cmp.Or(own.Period, b.Period)
	b.Blocked = own.Blocked || b.Blocked && own.Capacity == 0
	return b
}

// adoptRows records runtime overrides.
func (r *rates) adoptRows(op *PutTenants) {
	for _, put := range op.Rows {
		rows := slices.DeleteFunc(slices.Clone(r.rows[op.Pool]), func(t TenantPolicy) bool { return t.ID == put.Tenant.ID })
		if !put.Remove {
			rows = append(rows, put.Tenant)
		}
		r.rows[op.Pool] = rows
	}
}

// adoptPolicy updates the histories to the current bucket settings, and drops those of removed
// buckets.
func (r *rates) adoptPolicy(now Instant) {
	kept := map[string]bool{}
	for i := range r.policy.Pools {
		p := withRows(&r.policy.Pools[i], r.rows[r.policy.Pools[i].Name])
		for _, b := range p.Buckets {
			for _, tenant := range tenantNames {
				key := bucketKey(p.Name, b, tenant)
				kept[key] = true
				if old := r.buckets[key]; old != nil {
					old.adopt(bucketOf(p, b, tenant), now)
				}
			}
		}
	}
	for key := range r.buckets {
		if !kept[key] {
			delete(r.buckets, key)
		}
	}
}

func (b *bucketHistory) adopt(next BucketPolicy, now Instant) {
	switch {
	case next.Capacity < b.spec.Capacity, next.PerPermit != b.spec.PerPermit:
		*b = bucketHistory{spec: next, loans: loans{held: b.held, heldThen: b.held, since: now}}
	default:
		b.spec.Capacity = next.Capacity
		if next.Refill*int64(max(b.spec.Period, 1)) >= b.spec.Refill*int64(max(next.Period, 1)) {
			b.spec.Refill, b.spec.Period = next.Refill, next.Period
		}
	}
}

// lower deducts what a renewal takes off a permit's cost, as for a release at that cost.
func (r *rates) lower(h *history, op *Renew, res *RenewResult) {
	for i, renewal := range res.Renewals {
		if g := r.permits[op.Tokens[i]]; renewal.Result == LeaseRenewed && 0 < op.Cost && op.Cost < g.cost {
			r.giveBack(h, &Release{Token: g.Token, Outcome: OutcomeDone, ActualCost: op.Cost}, &ReleaseResult{Result: LeaseReleased})
			g.cost = op.Cost
			r.permits[g.Token] = g
		}
	}
}

// giveBack deducts the tokens that a released permit did not spend.
func (r *rates) giveBack(h *history, op *Release, res *ReleaseResult) {
	g, ok := r.permits[op.Token]
	settled := res.Err == nil && (res.Result == LeaseReleased || res.Result == LeaseCancelled)
	if !ok || !settled && !res.SettledLate || h.poolPolicy(g.Pool) == nil {
		return
	}
	_, share := g.op.(*LeaseShare)
	idle := !share && op.ActualCost <= 0
	for _, spec := range h.poolPolicy(g.Pool).Buckets {
		b := r.bucket(h, g.Pool, spec, g.Tenant)
		i, booked := b.grants[op.Token]
		unspent := idle && (op.Outcome == OutcomeNotStarted || op.Outcome == OutcomeThrottled && spec.OneShot)
		byCost, charge, actual := g.byCost[bucketKey(g.Pool, spec, g.Tenant)], g.cost, op.ActualCost
		if !byCost {
			charge, actual = 1, Absent
		}
		if unspent && (byCost || !g.shared) {
			actual = 0
		}
		// A late cost has no refund layer, so it adds to a Take's refund since the grant, which belongs to no grant.
		// That goes for a lowered overspend too.
		credited := booked && res.SettledLate && slices.ContainsFunc(b.events[i:], func(e bucketEvent) bool { return e.tokens < 0 })
		if credited {
			charge = max(charge, g.reported)
		}
		if actual == Absent || actual >= charge || res.SettledLate && !(byCost && spec.OneShot) {
			continue
		}
		if booked && !credited {
			b.events[i].tokens = min(b.events[i].tokens, actual)
		} else {
			b.events = append(b.events, bucketEvent{h.t, actual - charge})
		}
		if !share {
			b.spend(h.t, actual-charge)
		}
	}
	if op.ActualCost != Absent {
		g.reported = op.ActualCost
		r.permits[op.Token] = g
	}
}

// addEstimate books a grant whose cost may be settled later.
func (b *bucketHistory) addEstimate(h *history, name string, token Token, tokens int64) {
	if b.grants == nil {
		b.grants = map[Token]int{}
	}
	b.grants[token] = len(b.events)
	b.add(h, name, tokens)
}

// add books a grant whose tokens are spent at once.
func (b *bucketHistory) add(h *history, name string, tokens int64) {
	b.spend(h.t, tokens)
	b.grant(h, name, tokens)
}

// grant books a grant and checks every interval that ends with it.
func (b *bucketHistory) grant(h *history, name string, tokens int64) {
	b.events = append(b.events, bucketEvent{h.t, tokens})
	sum := int64(0)
	for _, from := range slices.Backward(b.events) {
		sum += from.tokens
		if span := h.t.Sub(from.at); b.exceeds(b.spec.Capacity, sum, span) {
			h.Fatalf("bucket %s %+v: %d tokens granted within %s", name, b.spec, sum, span)
		}
	}
}

// exceeds reports whether sum > capacity + refill·span/period, in exact arithmetic.
func (b *bucketHistory) exceeds(capacity, sum int64, span time.Duration) bool {
	period := big.NewInt(int64(max(b.spec.Period, 1)))
	granted := new(big.Int).Mul(big.NewInt(sum-capacity), period)
	refilled := new(big.Int).Mul(big.NewInt(b.spec.Refill), big.NewInt(int64(span)))
	return granted.Cmp(refilled) > 0
}

// A one_shot bucket offers its current capacity less all that was ever spent, whatever
// capacities the policy and the tenant's override had in between.
func TestOneShotUsageIsNeverForgiven(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := BucketPolicy{Name: "b", Scope: one(t, "scope", ScopePool, ScopeTenant), Capacity: 40, OneShot: true}
		l, override := newLedger(t, b), int64(0)
		actions := l.actions(func() int64 {
			left := cmp.Or(override, b.Capacity)
			for _, booked := range l.bookings {
				left -= booked.cost
			}
			return left
		})
		actions["change the policy"] = func(t *rapid.T) {
			if odds(t, "block first", 3) {
				l.do(ApplyPolicy{Policy: oneBucket(BucketPolicy{Name: "b", Scope: b.Scope, Blocked: true}), ExpectedRevision: AnyRevision})
			}
			b.Capacity = one[int64](t, "capacity", 3, 40, 80)
			l.do(ApplyPolicy{Policy: oneBucket(b), ExpectedRevision: AnyRevision})
		}
		if b.Scope == ScopeTenant {
			actions["change the override"] = func(t *rapid.T) {
				put := TenantPut{Tenant: TenantPolicy{ID: "a"}, Remove: true}
				if override = one[int64](t, "override", 0, 3, 60); override > 0 {
					put.Remove, put.Tenant.Buckets = false, map[string]BucketOverride{"b": {Capacity: override}}
				}
				l.do(&PutTenants{Pool: "p", Rows: []TenantPut{put}})
			}
		}
		t.Repeat(actions)
	})
}

// checkServable is the law that no request keeps waiting if it would be refused as EXHAUSTED on
// arrival.
func (h *history) checkServable(waiting *Acquire, key WaiterKey) {
	again := &Acquire{Pool: waiting.Pool, Tenant: waiting.Tenant, Category: waiting.Category, Cost: waiting.Cost}
	shed := h.Decide(h.t, again).Decision.Shed
	// A new policy may map the category to a lane that has to leave more tokens.
	if shed != nil && shed.Reason == Exhausted && h.spent(again, shed) && shed.Lane == h.waiters.get(key).flow.lane.name {
		h.Errorf("%+v still waits, but a new request gets %+v", waiting, shed)
	}
}

// spent reports whether a one_shot bucket would refuse the request even if all live permits were refunded.
func (h *history) spent(op *Acquire, shed *Shed) bool {
	return slices.ContainsFunc(shed.Blocking, func(l Limit) bool {
		b := h.bucketNamed(op, l)
		return b != nil && b.Fixed() && l.Used-l.Refundable+l.Asked+h.pools.byName(op.Pool).lane(shed.Lane).leave(b) > l.Capacity
	})
}

// Random policies rarely have a queue at a one_shot bucket, so this one starts with it.
func TestOneShotWaitersCanBeServed(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		policy := oneBucket(BucketPolicy{Name: "b", Scope: one(t, "scope", ScopePool, ScopeTenant), Capacity: 20, OneShot: true})
		policy.Pools[0].MaxActive = 1
		l := &ledger{history: begin(t, NewTally(), policy, answers{}, waits{})}
		t.Repeat(map[string]func(*rapid.T){
			"acquire": func(t *rapid.T) {
				l.book(&Acquire{Pool: "p", Tenant: one(t, "tenant", "a", "b"), Cost: one[int64](t, "cost", 1, 7, 12), MaxWait: time.Minute})
			},
			"take": func(*rapid.T) {
				l.book(&Take{Pool: "p", Parts: []TakePart{{Tenant: "a", Buckets: []string{"b"}, Tokens: 2}}})
			},
			"release": func(t *rapid.T) {
				if len(l.open) == 0 {
					t.Skip()
				}
				l.book(&Release{Token: l.open[0].token, Outcome: OutcomeDone, ActualCost: one[int64](t, "actual cost", 0, 9), RetryAfter: Absent})
				l.open = l.open[1:]
			},
			"upgrade": func(*rapid.T) { l.book(Upgrade{Level: LatestLevel()}) },
			"restart": func(t *rapid.T) { l.State = restored(t, l.State) },
		})
	})
}
