package admission

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/slots"
)

// This file applies a policy to the pools, and keeps the policy history.

// applyPolicy replaces the policy. Pools, lanes and buckets keep their state by name.
func (s *State) applyPolicy(op ApplyPolicy) *PolicyResult {
	res, left := s.tryPolicy(op)
	if op.Relabel && res.Err == nil && !res.Changed {
		s.appliedBy = op.AppliedBy
	}
	if res.Changed {
		s.finishRollouts()
		previous := s.policy
		s.archivePolicy()
		s.revision, s.appliedAt, s.appliedBy = res.Revision, s.w, op.AppliedBy
		s.policy, s.draining = op.Policy, left
		lifted := s.dropStaleLifts()
		s.configure(&previous)
		for _, t := range lifted { // a restore could not resolve its earlier settings
			s.catchUp(t)
		}
	}
	return res
}

// CheckPolicy returns the result that an ApplyPolicy would have, without changing the state.
func (s *State) CheckPolicy(op ApplyPolicy) *PolicyResult {
	if err := s.featureLevel.Check(op); err != nil {
		return &PolicyResult{Revision: s.revision, Err: err}
	}
	res, _ := s.tryPolicy(op)
	return res
}

// tryPolicy returns the result of applying the policy, and the pools and lanes that would drain.
func (s *State) tryPolicy(op ApplyPolicy) (*PolicyResult, Policy) {
	res := &PolicyResult{Revision: s.revision}
	if op.ExpectedRevision != AnyRevision && op.ExpectedRevision != s.revision {
		res.Err = revisionConflict(op.ExpectedRevision, s.revision)
		return res, Policy{}
	}
	if s.revision > 0 && policy.Equal(s.policy, op.Policy) {
		return res, Policy{}
	}
	has := s.featureLevel.has
	bad := policy.Check(op.Policy, has(extendedIDs), has(manyBuckets), has(meteredOneShots), has(keyCapacities), has(shareReserves), has(ordinaryNames))
	if len(bad) > 0 {
		res.Err = &Error{Reason: PolicyInvalid, Field: "policy." + bad[0].Field, Message: bad[0].Message}
		return res, Policy{}
	}
	res.Err = cmp.Or(s.checkMovedPools(&op.Policy), s.checkRemovedPools(&op.Policy))
	if res.Err != nil {
		return res, Policy{}
	}
	left, draining := s.removedBy(&op.Policy)
	var erased []ErasedUsage
	if s.featureLevel.has(guardUsage) {
		erased = s.erasedBy(op.Policy)
	}
	res.Err = s.checkRemoval(&op, left)
	if !op.Force {
		res.Err = cmp.Or(res.Err, s.checkLedgers(&op.Policy), s.checkPlanRemoval(&op.Policy), s.checkWorkerCategories(&op.Policy))
	}
	if len(erased) > 0 && !op.Force {
		res.Err, res.Erased = cmp.Or(res.Err, usageInUse(erased[0])), erased
	}
	var deleted []DeletedData
	if has(guardData) {
		deleted = s.deletedBy(&op.Policy)
	}
	if !op.Force {
		res.Err = cmp.Or(res.Err, dataInUse(deleted))
	}
	if res.Err == nil {
		res.Err = s.checkNewQueues(&op.Policy)
	}
	if res.Err != nil {
		return res, left
	}
	res.Deleted = deleted
	res.Revision, res.Changed, res.Draining, res.Erased = s.revision+1, true, draining, erased
	return res, left
}

func revisionConflict(expected, actual int64) *Error {
	return &Error{
		Reason: RevisionConflict, Field: "expected_revision", Message: "the policy in force is another revision",
		Meta: []string{"expected", strconv.FormatInt(expected, 10), "actual", strconv.FormatInt(actual, 10)},
	}
}

// configure creates, updates and drops pools to match the policy, and keeps the pools that are draining. previous is
// the policy that was just replaced, or nil if the policy has not changed.
func (s *State) configure(previous *Policy) {
	old := s.pools.names
	s.pools.list, s.pools.names = nil, make(map[string]*pool, len(s.policy.Pools))
	for _, name := range s.poolNames() {
		p := old[name]
		untouched := p != nil && s.featureLevel.has(editOnlyChanges) && s.staysAsItIs(p, previous)
		if p == nil {
			s.pools.nums++
			p = newPool(name, s.pools.nums, s.featureLevel, s.due.jobs)
		}
		delete(old, name)
		s.addPool(p)
		if !untouched {
			s.reconfigurePool(p, previous)
		}
		if p.draining && p.use() == (use{}) && s.deletesInSteps(p) && !p.removed() {
			p.move = MoveDeleting
			s.fair.requeuePool(p)
		}
	}
	for _, name := range collection.SortedKeys(old) {
		s.dropPool(old[name])
	}
	s.rollOutEdits()
}

// staysAsItIs reports whether a pool has the same policy as before, and nothing that drains.
func (s *State) staysAsItIs(p *pool, previous *Policy) bool {
	return s.keepsPolicy(p, previous, policy.PoolsEqual)
}

// keepsPolicy reports whether a pool's policy is unchanged according to equal, and neither the pool nor any of its
// lanes is draining.
func (s *State) keepsPolicy(p *pool, previous *Policy, equal func(was, is PoolPolicy) bool) bool {
	is := policy.FindPool(&s.policy, p.name)
	if is == nil || p.configs == nil || p.draining || slices.ContainsFunc(p.lanes, func(l *lane) bool { return l.draining }) {
		return false
	}
	return previous == nil || equal(*policy.FindPool(previous, p.name), *is)
}

// poolNames returns the policy's pools that have not moved away, followed by the removed pools that are draining.
func (s *State) poolNames() []string {
	var names []string
	for i := range s.policy.Pools {
		if name := s.policy.Pools[i].Name; s.moves.of(name).Phase != MoveFinished {
			names = append(names, name)
		}
	}
	for i := range s.draining.Pools {
		if name := s.draining.Pools[i].Name; policy.FindPool(&s.policy, name) == nil {
			names = append(names, name)
		}
	}
	return names
}

func (s *State) addPool(p *pool) {
	p.waiterQueues, p.memory = s.waiters.queues, &s.memory
	if !p.removed() {
		p.move = s.moves.of(p.name).Phase
	}
	s.pools.list = append(s.pools.list, p)
	s.pools.names[p.name] = p
}

// configurePool gives a new pool its effective policy. Without the editInSteps rule it also edits pools, by visiting all
// that they hold.
func (s *State) configurePool(p *pool) {
	cfg, lanes := policy.WithDefaults(s.effectivePolicy(p)), p.lanes
	s.configureFields(p, cfg)
	if !slices.Equal(lanes, p.lanes) {
		p.recountSlots(p.named.Items())
	}
	s.resetHeldKeys(p, "")
	p.configureBuckets(cfg, s.moment())
	p.configureShares(cfg, true)
	s.fair.forgetLacked(p)
	s.fair.forgetTokensDue(p)
	p.configureProtection(s.t)
	s.configureRecords(p, cfg)
	p.configureTracks(cfg)
	s.resolveCurrent(p, 0)
	s.legacyRevisit(p)
}

// configureFields sets the pool's plain fields, its lanes and its fairness.
func (s *State) configureFields(p *pool, cfg *PoolPolicy) {
	own := policy.FindPool(&s.policy, p.name)
	p.draining, p.refuseUnknown, p.shadow = own == nil, cfg.RefuseUnknown, cfg.Shadow
	p.lockMax, p.retry = cfg.LockMaxActive, new(cfg.Retry)
	p.permitTTL, p.maxHold, p.maxPause = cfg.PermitTTL, cfg.MaxHold, cfg.MaxPause
	p.maxRetryAfter = cmp.Or(s.effectivePolicy(p).MaxPause, defaultMaxRetryAfter)
	p.doneRetention, p.deadRetention = cfg.DoneRetention, cfg.DeadRetention
	p.stopAtDeadLetter = cfg.StopAtDeadLetter
	s.configureLimits(p)
	p.seen.SetDoneRetention(cfg.DoneRetention)
	p.events.Configure(cfg.Events)
	p.configureLanes(cfg, s.t)
	for _, l := range p.lanes {
		l.draining = own != nil && policy.FindLane(own, l.name) == nil
	}
	p.cadences = make(map[string]*CadencePolicy, len(cfg.Cadences))
	for _, c := range cfg.Cadences {
		p.cadences[c.Name] = &c
	}
	s.fair.configureFairness(p, cfg)
}

func (s *State) configureRecords(p *pool, cfg *PoolPolicy) {
	p.finished.ChargePacked(s.featureLevel.has(packRecords))
	p.finished.Configure(cfg.FinishedJobs)
	p.ledgerFollowsTenants = s.effectivePolicy(p).Usage.RowsPerDay == 0
	p.usage.Configure(cfg.Usage, p.buckets.Meters(), s.t)
	p.usage.ChargePacked(s.featureLevel.has(packUsage))
	s.openUsageDay(p)
}

func (p *pool) configureLanes(cfg *PoolPolicy, now Instant) {
	lanes, leaveSlots := make([]*lane, 0, len(cfg.Lanes)), make([]int64, len(cfg.Lanes))
	p.yields = false
	for rank, lc := range cfg.Lanes {
		l := p.lane(lc.Name)
		if l == nil {
			l = newLane(p, lc.Name)
			l.added = now
		}
		l.rank, leaveSlots[rank], l.cycleLimit, l.batch = rank, lc.LeaveSlots, lc.TenantCycleLimit, lc.Batch
		l.place, l.accountThrottling, l.retry = rank, lc.AccountThrottling, new(cfg.RetryIn(&lc))
		l.setYield(lc.Yield)
		p.yields = p.yields || l.yield != nil
		l.leaveTokens = l.leaveTokens[:0]
		for _, b := range cfg.Buckets {
			if b.Scope == ScopePool {
				leave := lc.LeaveTokens[b.Name]
				if rank > 0 {
					leave = max(leave, lanes[rank-1].leaveTokens[len(l.leaveTokens)])
				}
				l.leaveTokens = append(l.leaveTokens, leave)
			}
		}
		lanes = append(lanes, l)
	}
	if !slices.Equal(lanes, p.lanes) {
		oldRanks := make([]int, len(lanes))
		for rank, l := range lanes {
			oldRanks[rank] = slices.Index(p.lanes, l)
		}
		p.buckets.ReorderLanes(oldRanks)
	}
	p.lanes, p.order, p.caps = lanes, slices.Clone(lanes), slots.OfPool(cfg.MaxActive, leaveSlots)
	p.categories = make(map[string]*lane, len(cfg.Categories))
	for _, category := range collection.SortedKeys(cfg.Categories) {
		p.categories[category] = p.lane(cfg.Categories[category])
	}
}

func (p *pool) configureBuckets(cfg *PoolPolicy, at limit.Moment) {
	p.buckets.Configure(bucketsOf(cfg), at, p.featureLevel.has(keepFixedUsage))
	p.narrow = p.buckets.Narrow()
}

// bucketsOf returns a pool's buckets with their defaults, including the built-in ones.
func bucketsOf(cfg *PoolPolicy) []BucketPolicy {
	buckets := policy.WithDefaults(cfg).Buckets
	if cfg.EnvoyOptions.DescriptorLimits {
		return withDescriptorLimits(buckets)
	}
	return buckets
}

// dropPool deletes a pool that is not in use.
func (s *State) dropPool(p *pool) {
	//unordered: each row is dropped by itself
	for _, row := range p.runtimeOverrides {
		s.removeOverride(row)
	}
	//unordered: each tenant is forgotten by itself
	for _, t := range p.tenants.Unordered() {
		s.removeTenant(t)
	}
	for p.ended.Len() > 0 {
		s.forgetEnded(p.ended.Pop())
	}
	for p.dones.Len() > 0 {
		s.dropDone(p.oldestDone())
	}
}

// keptRevisions is the number of earlier policies kept.
const keptRevisions = 20

// RevisionRow is one revision in the policy history.
type RevisionRow struct {
	Revision  int64
	AppliedAt Wall
	Policy    Policy
	// AppliedBy names the caller that applied it, or is empty if unknown.
	AppliedBy string
}

func (s *State) currentRevision() RevisionRow {
	return RevisionRow{s.revision, s.appliedAt, s.policy, s.appliedBy}
}

// archivePolicy adds the current policy to the history. It replaces the slice, because snapshots share it.
func (s *State) archivePolicy() {
	if s.revision == 0 {
		return
	}
	kept := append(slices.Clone(s.revisions), s.currentRevision())
	s.revisions = kept[max(len(kept)-keptRevisions, 0):]
}

// Revisions returns the policy history, oldest first, ending with the current policy. The caller must not
// modify the policies.
func (s *State) Revisions() []RevisionRow {
	if s.revision == 0 {
		return nil
	}
	return append(slices.Clone(s.revisions), s.currentRevision())
}

// RevisionOf returns a revision of the policy. Revision 0 selects the current one, which is empty before
// the first ApplyPolicy. The caller must not modify it.
func (s *State) RevisionOf(revision int64) (RevisionRow, *Error) {
	if revision == 0 || revision == s.revision {
		return s.currentRevision(), nil
	}
	for _, r := range s.revisions {
		if r.Revision == revision {
			return r, nil
		}
	}
	return RevisionRow{}, &Error{
		Reason: RevisionNotFound, Field: "revision", Message: "no policy of that revision is kept",
		Meta: []string{"revision", strconv.FormatInt(revision, 10)},
	}
}
