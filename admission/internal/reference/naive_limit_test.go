package reference

import (
	"time"

	"github.com/admitd/admit/admission"
)

// naiveLimit is a limit that applies to a request. Its RetryAfter is rounded when it is told.
type naiveLimit struct {
	admission.Limit
	// reason is why it blocks, if it does. short is the reason if it blocks because some of it is kept for others.
	reason, short admission.Reason
	bucket        bool // of tokens
	window        bool // a window with too little unspent
	awaitsRefund  bool // it lacks only what live permits may give back
	// most is what could be granted at all, with NeverGrantable.
	most int64
	// mayKeep is the most that the Reserve of preferred_active can be, whichever lanes are owed.
	mayKeep int64
	// frees says which permits may free a limit of slots when they expire; nil
	// means none does.
	frees func(*naivePermit) bool
}

func (l naiveLimit) blocks() bool { return l.reason != admission.ReasonNone }

func (l naiveLimit) told() admission.Limit {
	l.RetryAfter = millis(l.RetryAfter)
	return l.Limit
}

func blocking(all []naiveLimit) []naiveLimit {
	return deleteIf(all, func(l naiveLimit) bool { return !l.blocks() })
}

func onlyIf(blocks bool, why admission.Reason) admission.Reason {
	if blocks {
		return why
	}
	return admission.ReasonNone
}

// leave is what a lane and those below it leave in a bucket.
func (p *naivePool) leave(lane, bucket string) (most int64) {
	if i := p.bucketNamed(bucket); i < 0 || p.policy.Buckets[i].Scope != admission.ScopePool {
		return 0 // a lane that drains keeps its settings, and the name may have another scope now
	}
	for _, l := range p.policy.Lanes[:p.rank(lane)+1] {
		most = max(most, l.LeaveTokens[bucket])
	}
	return most
}

// naiveWant is what a grant takes.
type naiveWant struct {
	cost     int64
	rateOnly bool // no slot
	single   bool // never part of a batch

	category string
	costs    admission.Amounts
	keys     admission.Keys
	only     admission.Names
	percent  int32
	prepaid  admission.Amounts
	// rides leaves out what a shared call takes, and isCall all else.
	rides, isCall bool
	// seated means that the job's call already carries its tenant.
	seated bool
}

func wantOf(op *admission.Acquire) naiveWant {
	return naiveWant{op.Cost, op.RateOnly, true, op.Category, op.Costs, op.Keys, "", op.RatePercent, op.Prepaid, false, false, false}
}

// limits are all that apply to a request of a tenant in a lane at an instant.
func (n *naive) limits(p *naivePool, tenant, lane string, want naiveWant, at admission.Instant) []naiveLimit {
	all := append(n.ownLimits(p, tenant, lane, want, at), n.bucketLimits(p, p.tenant(tenant).demand(lane), admission.ScopeKey, want, at)...)
	if terms := p.batch(lane); want.single && terms.Only {
		all = append(all, naiveLimit{reason: admission.BatchOnly, Limit: admission.Limit{
			Name: "batch.only", Scope: admission.ScopeLane, Capacity: terms.Size, Asked: 1, RetryAfter: admission.Absent,
		}})
	}
	return append(all, n.poolLimits(p, p.tenant(tenant).demand(lane), want, at)...)
}

// poolLimits are those that are not the tenant's own.
func (n *naive) poolLimits(p *naivePool, d *naiveDemand, want naiveWant, at admission.Instant) []naiveLimit {
	var all []naiveLimit
	if p.lane(d.lane).yielding {
		all = append(all, naiveLimit{
			Limit:  admission.Limit{Name: "yield", Scope: admission.ScopeLane, Asked: 1, RetryAfter: admission.Absent},
			reason: admission.LaneYield,
		})
	}
	all = append(all, n.bucketLimits(p, d, admission.ScopePool, want, at)...)
	if want.rateOnly || want.rides {
		return all
	}
	return append(all, n.classSlots(p, d.lane, n.share(p, d), at)...)
}

// ownLimits are those of the tenant's own and pauses: who meets one stands in
// nobody's way.
func (n *naive) ownLimits(p *naivePool, tenant, lane string, want naiveWant, at admission.Instant) []naiveLimit {
	var all []naiveLimit
	if p.tenant(tenant).paused {
		all = append(all, pausedLimit(admission.ScopeTenant))
	}
	if p.lane(lane).paused {
		all = append(all, pausedLimit(admission.ScopeLane))
	}
	all = append(all, n.bucketLimits(p, p.tenant(tenant).demand(lane), admission.ScopeTenant, want, at)...)
	if want.rateOnly || want.seated {
		return all
	}
	return append(all, n.tenantSlots(p, tenant, lane)...)
}

func pausedLimit(scope admission.Scope) naiveLimit {
	return naiveLimit{
		Limit:  admission.Limit{Name: "paused", Scope: scope, Asked: 1, RetryAfter: admission.Absent},
		reason: admission.Paused,
	}
}

// millis rounds up to whole milliseconds; what is absent stays absent.
func millis(d time.Duration) time.Duration {
	if d == admission.Absent {
		return d
	}
	return (d + time.Millisecond - 1) / time.Millisecond * time.Millisecond
}

// slotLimit completes a limit of slots by who holds them.
func (n *naive) slotLimit(p *naivePool, l naiveLimit, holds func(*naivePermit) bool) []naiveLimit {
	for _, permit := range n.holders() {
		if permit.pool == p && permit.hasSlot() && holds(permit) {
			l.Used++
		}
	}
	l.Asked, l.Holders, l.RetryAfter = 1, l.Used, admission.Absent
	l.short, l.reason = l.reason, onlyIf(l.Used+1 > l.Capacity-l.Reserve, l.reason)
	return []naiveLimit{l}
}

func (n *naive) tenantSlots(p *naivePool, tenant, lane string) []naiveLimit {
	terms := p.terms(tenant)
	var all []naiveLimit
	add := func(name string, most int64, reason admission.Reason, top int) {
		if most == 0 {
			return
		}
		his := func(permit *naivePermit) bool {
			return permit.pool == p && n.takesSlotOf(permit, tenant) && p.rank(permit.lane) >= top
		}
		frees := func(permit *naivePermit) bool {
			return permit.pool == p && !permit.uncounted && permit.tenant == tenant && p.rank(permit.lane) >= top
		}
		l := admission.Limit{Name: name, Scope: admission.ScopeTenant, Capacity: most}
		all = append(all, n.slotLimit(p, naiveLimit{Limit: l, reason: reason, frees: frees}, his)...)
	}
	add("max_active", terms.MaxActive, admission.TenantCap, 0)
	for rank, l := range p.policy.Lanes[:p.rank(lane)+1] {
		add("lane_max_active", terms.LaneMaxActive[l.Name], admission.LaneCap, rank)
	}
	return all
}

// classSlots are the limits of the pool's slots that hold a class of a lane.
func (n *naive) classSlots(p *naivePool, lane string, class int, at admission.Instant) []naiveLimit {
	most := p.policy.MaxActive
	if most == 0 {
		return nil
	}
	l := admission.Limit{Name: "max_active", Scope: admission.ScopePool, Capacity: most}
	anyone := func(permit *naivePermit) bool { return permit.pool == p && permit.hasSlot() }
	all := n.slotLimit(p, naiveLimit{Limit: l, reason: admission.PoolCap, frees: anyone}, anyone)
	for rank := range p.rank(lane) + 1 {
		if l.Reserve = p.policy.Lanes[rank].LeaveSlots; l.Reserve > 0 {
			l.Name, l.Scope = "leave_slots", admission.ScopeLane
			lower := func(permit *naivePermit) bool { return anyone(permit) && p.rank(permit.lane) >= rank }
			all = append(all, n.slotLimit(p, naiveLimit{Limit: l, reason: admission.PoolCap, frees: lower}, lower)...)
		}
	}
	if least, mayKeep := n.kept(p, lane, class, at); mayKeep > 0 {
		l.Name, l.Scope, l.Reserve = "preferred_active", admission.ScopePool, least
		kept := n.slotLimit(p, naiveLimit{Limit: l, reason: admission.ReclaimWait, frees: anyone, mayKeep: mayKeep}, anyone)[0]
		kept.reason = onlyIf(least > 0, kept.reason)
		all = append(all, kept)
	}
	return all
}

// memoryLimits are those of what a pool may remember.
func (n *naive) memoryLimits(p *naivePool, op *admission.Acquire, lane string) []naiveLimit {
	all := append(n.dedupeLimits(p, op, lane), p.keyRoom(op)...)
	most := p.policy.Limits.RequestIDs
	part := p.part(lane, most)
	if ids := n.requestsOf(p); op.RequestID != "" && n.idsFull(p, op.Tenant, lane) {
		all = append(all, naiveLimit{reason: admission.Cardinality, Limit: admission.Limit{
			Name: "limits.request_ids", Scope: admission.ScopePool, Capacity: most, Used: int64(len(ids)), Asked: 1,
			Reserve: most - part, RetryAfter: admission.Absent,
		}})
	}
	return append(all, n.closed(p, op.Tenant, lane)...)
}

// first is the reason that is told of several.
func first(limits []naiveLimit) admission.Reason {
	reason := admission.ReasonNone
	for _, l := range blocking(limits) {
		if reason == admission.ReasonNone || l.reason < reason {
			reason = l.reason
		}
	}
	return reason
}

// retryAfter is when time alone has freed all limits, or Absent.
func retryAfter(limits []naiveLimit) time.Duration {
	var wait time.Duration
	for _, l := range blocking(limits) {
		if l.RetryAfter == admission.Absent {
			return admission.Absent
		}
		wait = max(wait, l.RetryAfter)
	}
	return wait
}

// shed is the refusal that the limits make.
func (n *naive) shed(lane string, limits []naiveLimit, at admission.Instant) *admission.Shed {
	s := &admission.Shed{
		Reason: first(limits), Lane: lane, RetryAfter: millis(retryAfter(limits)), EarliestExpiry: admission.Absent,
		MaxGrantable: admission.Absent,
	}
	for _, l := range blocking(limits) {
		s.Blocking = append(s.Blocking, l.told())
		if l.reason == admission.NeverGrantable && (s.MaxGrantable == admission.Absent || l.most < s.MaxGrantable) {
			s.MaxGrantable = l.most
		}
		for _, permit := range n.holders() {
			if l.frees == nil || !l.frees(permit) {
				continue
			}
			left := millis(max(0, permit.expires.Sub(at.Add(-n.offset))))
			if s.EarliestExpiry == admission.Absent || left < s.EarliestExpiry {
				s.EarliestExpiry = left
			}
		}
	}
	return s
}

// lockLimits is the lock of an Acquire, if it has one.
func (n *naive) lockLimits(p *naivePool, op *admission.Acquire) []naiveLimit {
	if op.LockKey == "" {
		return nil
	}
	holds := func(o *naivePermit) bool { return o.pool == p && o.tenant == op.Tenant && o.lockKey == op.LockKey }
	held, most := int64(len(n.permits)-len(deleteIf(n.permits, holds))), p.policy.LockMaxActive
	return []naiveLimit{{reason: onlyIf(held >= most, admission.LockBusy), short: admission.LockBusy, frees: holds, Limit: admission.Limit{
		Name: "lock_key", Scope: admission.ScopeTenant, Capacity: most, Used: held, Asked: 1, Holders: held, RetryAfter: admission.Absent,
	}}}
}
