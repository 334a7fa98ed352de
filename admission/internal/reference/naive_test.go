package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// naive decides by the same rules as admission.State, and does it as plainly as
// possible: lists that are scanned, sorted and counted anew for each question,
// exact fractions for tokens, no index and nothing remembered that could be
// worked out. Of admission it knows the words (operations, results, policy) and
// no code. The naive_*_test.go files are all of it.
type naive struct {
	index  uint64
	t      admission.Instant
	w      admission.Wall
	offset time.Duration // of the gaps in which nobody led
	polls  []*naiveCall  // of the present contest
	passed []naiveFirst  // what stands before the work that is being granted

	policy    admission.Policy
	revision  int64
	appliedAt admission.Wall
	pools     []*naivePool

	permits  []*naivePermit
	ended    []naiveEnded
	requests []naiveRequest
	waiters  []*naiveWaiter
	done     []naiveDone

	grants int64  // ever, for fences
	seq    uint64 // places in line ever given
	deaths uint64 // ever
	meets  uint64 // tenants that ever became known

	// Of the entry being decided.
	granted uint32 // permits and places in line
	calls   []*naiveCall
	ends    []admission.WaitEnd
	glances []naiveGlance
	moves   []string // of queued work, for the tally
	doomed  bool     // the entry that was last scheduled will not run

	boundaries []admission.Boundary
}

// naivePool is a pool. Its tenants are never dropped; one that the rules would
// have forgotten is not known.
type naivePool struct {
	policy  admission.PoolPolicy // with the defaults filled in
	puts    []admission.TenantPolicy
	lanes   []*naiveLane
	buckets []*naiveBucket
	tenants []*naiveTenant
	entries []*naiveEntry
	skipped int64 // boundaries of grids
	swept   int64 // dead entries
	expired int64 // permits
	// newcomers is the bucket of limits.new_tenants_per_second.
	newcomers *naiveBucket
	draining  bool
	// missedBursts are the buckets that this log entry may pace.
	missedBursts []string

	pausedGroups []naiveGroup
	schedules    []naiveSchedule // oldest first
	finished     []naiveDone     // dedupe entries

	calendars []*naiveCalendar
	keys      []*naiveKey
	// beforeBlocked has, for each blocked bucket, its last policy that was not blocked.
	beforeBlocked map[string]admission.BucketPolicy
}

type naiveLane struct {
	name     string
	paused   bool
	yielding bool
	draining bool
	// tracks has the lane's own first. clocks are how far any of them was served, by class.
	tracks []*naiveTrack
	clocks [2]int64
	// lease is that of the calls for all tenants.
	lease naivePollLease
	// fronts are those of the protected buckets, by the name of their marks.
	fronts map[string]naiveFront
}

// naiveOrder is what stays of one class of a lane: the floor of its tags, the
// highest tag handed out, and whether this entry served or left it.
type naiveOrder struct {
	floor, top int64
	touched    bool
	// lastFloor and lastTop are as the previous log entry left them.
	lastFloor, lastTop int64
	// mean is the typical service of its grants, unless the unit is GRANT.
	mean, lastMean int64
	// offset is added to its tags to compare them with those of other tracks.
	offset int64
}

type naiveTenant struct {
	id      string
	paused  bool
	known   bool
	idleAt  admission.Instant // from when on nothing is its own, or when to look again, unless 0
	spare   bool              // nothing tells it from a new one
	number  uint64            // of the tenants that became known
	changed bool              // something has happened to it since it was looked at
	buckets []*naiveBucket
	demands []*naiveDemand
}

// naiveDemand is what a tenant wants in a lane: its tags, the places of its
// sources in an order and its routes in turn.
type naiveDemand struct {
	tenant  *naiveTenant
	lane    string
	tags    [2]int64
	rems    [2]int64
	weight  int64
	places  [sources]naivePlace
	skipped bool // with its entries, for the rest of a dispatch
	ring    []string
	ready   []naiveReady
	report  naiveReport
	// capped marks the sources that a limit of the tenant holds; uncappedAt is when that
	// last ended.
	capped     [sources]bool
	uncappedAt admission.Wall
	// heldByCap is as of the last time that it was seated.
	heldByCap bool

	// behind is why a source waits for earlier work of the tenant. recheck is when each, and then the
	// report, is looked at again, or 0. lingered is as it was last seen.
	behind   [sources]admission.Reason
	recheck  [sources + 1]admission.Instant
	lingered bool
	// arrived orders its first entry among the tenant's work. passedOver says that a waiter went before it.
	arrived    uint64
	passedOver bool
	// tokensDue is when a source's first work would have had its tokens, as of its tenant's first grant meanwhile.
	tokensDue [sources]admission.Instant
	// lease is that of the calls for its tenant.
	lease naivePollLease

	track string // the name of its track
	used  bool   // more than looked at
	// credit is service that it was charged too much, slotTime the mean of its permits.
	credit, slotTime int64
	// marks are how far it has used each protected bucket. The lane's own track has them.
	marks map[string]int64
	// totals are its tenant's tags over all tracks of the lane, also in the lane's own.
	totals [2]int64
}

// apply decides an entry, in the order of the rules.
func (n *naive) apply(e admission.Entry) []admission.Result {
	n.index, n.t, n.w = e.Index, max(n.t, e.T), e.W
	n.granted, n.calls, n.ends, n.moves = 0, nil, nil, nil
	results := make([]admission.Result, len(e.Ops))
	for _, op := range e.Ops {
		if start, ok := op.(admission.TermStart); ok {
			gap := max(start.Gap, 0) // time never goes back
			n.t, n.offset = n.t.Add(gap), n.offset+gap
		}
	}
	n.boundaries = e.Boundaries
	for _, p := range n.pools {
		n.turnWindows(p)
	}
	n.finishDrains()
	for i, op := range e.Ops {
		switch op := op.(type) {
		case admission.TermStart:
			n.detachAll()
		case admission.Upgrade:
			results[i] = &admission.UpgradeResult{From: op.Level, To: op.Level} // it is at the latest level already
		case admission.ApplyPolicy:
			results[i] = n.applyPolicy(op)
		case *admission.PutTenants:
			results[i] = n.putTenants(op)
		case *admission.UpdateTenant:
			results[i] = n.updateTenant(op)
		case *admission.CreditBucket:
			results[i] = n.credit(op)
		case *admission.Revoke:
			results[i] = n.revoke(op)
		case admission.Pause:
			results[i] = n.pause(op)
		case admission.Detach:
			n.detach(op.Waiter, naiveAbsence)
		}
	}
	for i, op := range e.Ops {
		switch op := op.(type) {
		case *admission.Renew:
			results[i] = n.renew(op)
		case *admission.Release:
			results[i] = n.release(op)
		case *admission.Take:
			n.giveBack(op)
		}
	}
	for _, p := range n.pools {
		n.endExhausted(p)
	}
	n.expire()
	for _, p := range n.pools {
		n.endReports(p)
		n.sweepOld(p)
		n.recheck(p)
		n.forgetOld(p)
		n.forgetSchedules(p)
		n.forgetIdle(p)
		n.checkKeys(p)
		n.unparkDue(p)
		n.endLeases(p)
	}
	for i, op := range e.Ops {
		switch op := op.(type) {
		case *admission.Schedule:
			results[i] = n.schedule(op)
		case admission.Unschedule:
			results[i] = n.unschedule(op)
		case *admission.ReportDemand:
			results[i] = n.reportDemand(op)
		case *admission.Redrive:
			results[i] = n.redrive(op)
		case *admission.PurgeDead:
			results[i] = n.purge(op)
		}
	}
	for _, p := range n.pools {
		n.buryOverdue(p)
		n.followPolicy(p)
		n.buryOversized(p)
		n.unparkFitting(p)
	}
	n.promote()
	n.dispatch(e.Ops, results)
	n.endWaits()
	for i, op := range e.Ops {
		switch op := op.(type) {
		case *admission.Take:
			results[i] = n.take(op)
			if p := n.pool(op.Pool); p != nil && len(n.endExhausted(p)) > 0 {
				n.seat(p)
			}
		case *admission.LeaseShare:
			results[i] = n.leaseShare(op)
		}
	}
	for _, p := range n.pools {
		n.parkHeld(p)
		n.seat(p)
		n.endBusyPeriods(p)
		n.paceMissedBursts(p)
		p.makeRoom()
	}
	return results
}

func (n *naive) pool(name string) *naivePool {
	for _, p := range n.pools {
		if p.policy.Name == name {
			return p
		}
	}
	return nil
}

func (p *naivePool) lane(name string) *naiveLane {
	for _, l := range p.lanes {
		if l.name == name {
			return l
		}
	}
	return nil
}

// rank is a lane's place, 0 the highest.
func (p *naivePool) rank(name string) int {
	return slices.IndexFunc(p.policy.Lanes, func(l admission.LanePolicy) bool { return l.Name == name })
}

// laneOf maps a category to a lane, for something new of a tenant.
func (p *naivePool) laneOf(tenant, category string) (lane string, err *admission.Error) {
	if err := p.refused(tenant); err != nil {
		return "", err
	}
	if category == "" {
		return p.terms(tenant).Lane, nil
	}
	if lane, ok := p.policy.Categories[category]; ok {
		return lane, nil
	}
	return "", noCategory(p.policy.Name, category)
}

// tenant returns a tenant, new if need be. It being here means nothing: see known.
func (p *naivePool) tenant(id string) *naiveTenant {
	for _, t := range p.tenants {
		if t.id == id {
			return t
		}
	}
	t := &naiveTenant{id: id}
	for range p.policy.Buckets {
		t.buckets = append(t.buckets, newNaiveBucket())
	}
	p.tenants = append(p.tenants, t)
	return t
}

// demands are those of all tenants, by the age of the tenant and then by name.
func (p *naivePool) demands() (all []*naiveDemand) {
	for _, t := range p.tenants {
		all = append(all, t.demands...)
	}
	slices.SortStableFunc(all, func(a, b *naiveDemand) int {
		return cmp.Or(cmp.Compare(a.tenant.number, b.tenant.number), cmp.Compare(a.lane, b.lane), cmp.Compare(a.track, b.track))
	})
	return all
}

// demand is that in the lane's own track.
func (t *naiveTenant) demand(lane string) *naiveDemand { return t.demandOn(lane, "") }

func (t *naiveTenant) demandOn(lane, track string) *naiveDemand {
	for _, d := range t.demands {
		if d.lane == lane && d.track == track {
			return d
		}
	}
	d := &naiveDemand{tenant: t, lane: lane, track: track, marks: map[string]int64{}}
	for source := range d.places {
		d.places[source].class = noClass
	}
	t.demands = append(t.demands, d)
	return d
}

// active counts the live permits with a slot that f selects. Its arguments are
// the tenant and the rank of the lane.
func (n *naive) active(p *naivePool, f func(tenant string, rank int) bool) int64 {
	var count int64
	for _, permit := range n.permits {
		if permit.pool == p && !permit.uncounted && f(permit.tenant, p.rank(permit.lane)) {
			count++
		}
	}
	return count
}
