package reference

import (
	"slices"
	"strings"

	"github.com/admitd/admit/admission"
)

// naiveEntry is an entry of the due-work index.
type naiveEntry struct {
	tenant string
	spec   admission.JobSpec // as last given
	lane   string
	retry  admission.RetryPolicy

	due, first admission.Wall
	seq        uint64
	waits      bool // for a retry, until it is promoted
	attempts   int32
	unstarted  int
	claim      *naivePermit
	rerun      *naiveEntry         // replaces it when the claim ends
	asked      admission.JobSpec   // of a rerun: with the options of its call
	history    []admission.Attempt // the latest that failed
	letter     bool                // an occurrence that died
	occurrence uint64              // its place in line then

	extended admission.Wall // the deadline that a rerun asked for

	doublings int // of its delay after a 429
	throttled int // its 429s in a row

	dead     bool
	death    uint64 // its place among the dead
	diedAt   admission.Wall
	buriedAt admission.Instant
	redriven bool
	cameDue  admission.Wall // of one that was redriven or snoozed, or whose named time was past

	namedBy admission.Outcome // of the release that gave the time of this run, if one did
	hurried bool              // by a RunNow during its claim

	// Of one that recurs.
	cadence *admission.CadencePolicy
	again   bool           // it has run before
	misses  int            // in a row
	left    int            // boundaries of the grid to deliver, this one included
	resume  admission.Wall // the boundary after those and after the skipped ones
}

// dueAt is when an entry, or this occurrence of it, first came due.
func (e *naiveEntry) dueAt() admission.Wall {
	if e.redriven || (e.namedBy != 0 && e.cameDue != 0) || e.namedBy == admission.OutcomeSnoozed {
		return e.cameDue
	}
	return e.first
}

// failed reports whether a dead entry died of an attempt.
func (e *naiveEntry) failed() bool {
	last := e.history[len(e.history)-1].Outcome
	return last == admission.OutcomeFailed || last == admission.OutcomeDead || last == admission.OutcomeExpired
}

func (e *naiveEntry) queued() bool { return e.claim == nil && !e.dead }

func (p *naivePool) entry(tenant, key string) *naiveEntry {
	for _, e := range p.entries {
		if e.tenant == tenant && e.spec.Key == key && !e.letter {
			return e
		}
	}
	return nil
}

func (n *naive) schedule(op *admission.Schedule) *admission.ScheduleResult {
	p := n.openPool(op.Pool)
	if p == nil {
		return &admission.ScheduleResult{Err: noPool(op.Pool)}
	}
	if op.RequestID != "" {
		return n.scheduleOnce(p, op)
	}
	res := &admission.ScheduleResult{}
	for _, spec := range op.Jobs {
		res.Jobs = append(res.Jobs, n.scheduleOne(p, spec))
	}
	return res
}

func (n *naive) scheduleOne(p *naivePool, spec admission.JobSpec) admission.ScheduledJob {
	old := p.entry(spec.Tenant, spec.Key)
	if err := p.beingDeleted(spec.Tenant); err != nil {
		n.doomed = false
		return admission.ScheduledJob{Status: admission.ScheduleError, Err: err}
	}
	asked, repeats, running := spec, spec.Every > 0 || spec.Cadence != "", old != nil && old.claim != nil
	if old != nil && !repeats && orElse(old.rerun, old).recurs() {
		n.doomed = false
		return admission.ScheduledJob{Status: admission.ScheduleError, Err: &admission.Error{Reason: admission.InvalidField, Field: "key"}}
	}
	rerun := !spec.NoRerun && !spec.Dedupe && !repeats
	spec.Rerun, spec.NoRerun = false, false // options of the call, not fields of the entry
	due := spec.DueAt
	if spec.Relative {
		due = n.w.Add(spec.DueIn)
	}
	deadline := (&naiveEntry{spec: spec, first: due}).deadline()
	n.doomed = deadline != 0 && deadline <= max(n.w, due)
	switch pending := running && old.rerun != nil && !spec.Dedupe; {
	case pending && repeats && sameSpec(old.spec, spec):
		old.rerun = nil
		return admission.ScheduledJob{Status: admission.ScheduleReplaced}
	case pending && repeats && old.rerun.asked == asked, pending && asked.NoRerun && sameSpec(old.spec, spec):
		return admission.ScheduledJob{Status: admission.ScheduleUnchanged}
	case !pending && old != nil && sameSpec(old.spec, spec):
		unchanged := admission.ScheduledJob{Status: admission.ScheduleUnchanged}
		switch at := old.deadline(); {
		case running && !rerun:
			n.doomed = false
			return unchanged
		case old.dead && !rerun && (n.doomed || old.failed()):
			n.doomed = true
			return unchanged
		case !old.queued(), at != 0 && at <= n.w, n.oversized(p, old):
		case rerun && old.sleeps() && max(due, n.w) < old.first:
			old.wake(max(due, n.w))
			if old.due = old.first; at != 0 {
				old.extended = max(at, deadline)
			}
			return admission.ScheduledJob{Status: admission.ScheduleReplaced}
		case rerun && spec.DeadlineIn > 0 && deadline <= old.due:
		case rerun && spec.DeadlineIn > 0 && at != 0 && deadline > at:
			old.extended = deadline
			return admission.ScheduledJob{Status: admission.ScheduleReplaced}
		default:
			n.doomed = at != 0 && at <= old.due
			return unchanged
		}
	}
	if spec.Dedupe && (running || p.hasFinished(spec)) {
		n.doomed = false
		return admission.ScheduledJob{Status: admission.ScheduleDuplicate}
	}
	lane, err := p.laneOf(spec.Tenant, spec.Category)
	if err != nil {
		return admission.ScheduledJob{Status: admission.ScheduleError, Err: err}
	}
	cadence, ok := p.cadence(spec.Cadence)
	if !ok {
		return admission.ScheduledJob{
			Status: admission.ScheduleError, Err: noCadence(p.policy.Name, spec.Cadence),
		}
	}
	if refused := n.refuseCosts(p, lane, spec); refused != nil {
		return *refused
	}
	if spec.Dedupe && (old == nil || !old.spec.Dedupe) && p.crowdedFor(lane, p.entryDedupeKeys(), spec.Tenant, p.policy.Limits.DedupeKeys) {
		return admission.ScheduledJob{Status: admission.ScheduleShed, Reason: admission.Cardinality}
	}
	if old == nil {
		if reason := n.noRoom(p, spec.Tenant, lane); reason != admission.ReasonNone {
			return admission.ScheduledJob{Status: admission.ScheduleShed, Reason: reason}
		}
	}
	e := &naiveEntry{tenant: spec.Tenant, spec: spec, lane: lane, asked: asked, due: due, cadence: cadence}
	p.followPolicy(e)
	e.first = e.due
	if old != nil && old.sameTiming(spec) {
		old.rerun, n.doomed = e, spec.DeadlineAt != 0 && spec.DeadlineAt <= n.w
		n.changeFields(p, old)
		return admission.ScheduledJob{Status: admission.ScheduleReplaced}
	}
	if running {
		old.rerun = e
		return admission.ScheduledJob{Status: admission.ScheduleRerun}
	}
	n.seq++
	e.seq = n.seq
	status := admission.Scheduled
	if old != nil {
		n.drop(p, old)
		status = admission.ScheduleReplaced
	}
	p.entries = append(p.entries, e)
	n.know(p.tenant(spec.Tenant))
	n.meet(p, p.tenant(spec.Tenant))
	return admission.ScheduledJob{Status: status}
}

// sameSpec says whether the fields that matter are equal.
func sameSpec(a, b admission.JobSpec) bool {
	if a.Relative {
		a.DueAt = 0
	} else {
		a.DueIn = 0
	}
	if b.Relative {
		b.DueAt = 0
	} else {
		b.DueIn = 0
	}
	return a == b
}

func noCategory(pool, category string) *admission.Error {
	return &admission.Error{
		Reason: admission.UnknownCategory, Field: "category",
		Meta: []string{"pool", pool, "category", category},
	}
}

// noRoom says why a new entry of a tenant is one too many, if it is.
func (n *naive) noRoom(p *naivePool, tenant, lane string) admission.Reason {
	switch {
	case p.crowdedFor(lane, ownersOf(p.entries, func(e *naiveEntry) string { return e.tenant }), tenant, p.policy.Limits.Entries),
		p.entriesOf(tenant) >= p.part(lane, p.policy.Limits.EntriesPerTenant):
		return admission.QueueFull
	case slices.ContainsFunc(n.closed(p, tenant, lane), func(l naiveLimit) bool { return l.Name == "limits.tenants" }):
		return admission.Cardinality
	}
	return admission.ReasonNone
}

// drop removes an entry; a claim on it is cancelled.
func (n *naive) drop(p *naivePool, e *naiveEntry) {
	if e.claim != nil {
		e.claim.cancelled = true
	}
	p.entries = deleteIf(p.entries, func(other *naiveEntry) bool { return other == e })
	n.touch(p, p.tenant(e.tenant))
}

func (n *naive) unschedule(op admission.Unschedule) *admission.UnscheduleResult {
	p := n.pool(op.Pool)
	if p == nil {
		return &admission.UnscheduleResult{Err: noPool(op.Pool)}
	}
	named := deleteIf(p.entries, func(e *naiveEntry) bool {
		return e.tenant != op.Tenant || e.spec.Key != op.Key
	})
	if len(named) == 0 {
		return &admission.UnscheduleResult{Err: noEntry(op.Pool, op.Tenant, op.Key)}
	}
	res := &admission.UnscheduleResult{}
	for _, e := range named {
		res.WasClaimed = res.WasClaimed || e.claim != nil
		n.drop(p, e)
	}
	return res
}

// report ends a claim as its holder says.
func (n *naive) report(p *naivePool, e *naiveEntry, op *admission.Release) {
	defer n.changeFields(p, e)
	if finishes(op) {
		n.noteFinished(p, e)
	}
	if failed := op.Outcome == admission.OutcomeFailed || op.Outcome == admission.OutcomeDead; !failed && n.startRerun(p, e) {
		return
	}
	if n.runNext(e, op) {
		return
	}
	switch op.Outcome {
	case admission.OutcomeThrottled:
		e.claim, e.waits = nil, e.due > e.first
		e.attempts--
	case admission.OutcomeNotStarted:
		if e.unstarted == 3 {
			n.fail(p, e, admission.OutcomeFailed, n.w)
			return
		}
		e.claim, e.waits = nil, e.due > e.first
		e.attempts--
		e.unstarted++
	case admission.OutcomeFailed, admission.OutcomeDead:
		n.fail(p, e, op.Outcome, n.w)
	default:
		if e.recurs() {
			n.recur(e, !op.Miss, n.w)
		} else {
			n.drop(p, e)
		}
	}
}

// comes is when a queued entry comes due. For one that came back due that is its
// place in line.
func (e *naiveEntry) comes() admission.Wall {
	if e.waits {
		return e.due
	}
	return e.first
}

// home is the lane that the policy gives an entry now. It stays if its lane drains or it would be refused.
func (p *naivePool) home(e *naiveEntry) string {
	if lane, err := p.laneOf(e.tenant, e.spec.Category); err == nil && !p.lane(e.lane).draining {
		return lane
	}
	return e.lane
}

// rehome moves a queued entry to its home.
func (p *naivePool) rehome(e *naiveEntry) {
	if e.queued() {
		e.lane = p.home(e)
	}
}

// dueEntries are the queued entries that are due at a time.
func (p *naivePool) dueEntries(w admission.Wall) []*naiveEntry {
	return deleteIf(p.entries, func(e *naiveEntry) bool { return !e.queued() || e.comes() > w })
}

func noEntry(pool, tenant, key string) *admission.Error {
	return &admission.Error{Reason: admission.EntryNotFound, Field: "key", Meta: []string{"pool", pool, "tenant", tenant, "key", key}}
}

// keyRuns reports whether a permit, even a cancelled one, is live for the entry's key.
func (n *naive) keyRuns(p *naivePool, e *naiveEntry) bool {
	return slices.ContainsFunc(n.permits, func(run *naivePermit) bool {
		return run.pool == p && run.tenant == e.tenant && run.entry != nil && run.entry.spec.Key == e.spec.Key
	}) || slices.ContainsFunc(p.entries, func(x *naiveEntry) bool { // of a batch that is being booked
		return x.claim != nil && x.tenant == e.tenant && x.spec.Key == e.spec.Key
	})
}

// runNow makes the queued entries that it selects due.
func (n *naive) runNow(op *admission.RunNow) *admission.RunNowResult {
	p := n.openPool(op.Pool)
	if p == nil {
		return &admission.RunNowResult{Err: noPool(op.Pool)}
	}
	res := &admission.RunNowResult{}
	selected := deleteIf(p.entries, func(e *naiveEntry) bool {
		return orElse(op.Tenant, e.tenant) != e.tenant || orElse(op.Category, e.spec.Category) != e.spec.Category ||
			orElse(op.Group, e.spec.Group) != e.spec.Group || !strings.HasPrefix(e.spec.Key, op.KeyPrefix)
	})
	if op.Key != "" {
		e := p.entry(op.Tenant, op.Key)
		if e == nil || e.dead {
			return &admission.RunNowResult{Err: noEntry(op.Pool, op.Tenant, op.Key)}
		}
		selected, res.Running = []*naiveEntry{e}, e.claim != nil
	}
	for _, e := range selected {
		if e.claim != nil {
			e.hurried = true
		} else if e.queued() && e.due > n.w {
			res.Advanced++
			n.makeDue(e)
			p.rehome(e)
		}
	}
	return res
}

func (n *naive) makeDue(e *naiveEntry) {
	if e.recurs() && e.spec.Every > 0 && e.left == 0 && e.dueAt() > n.w { // an extra occurrence
		e.left, e.resume = 1, e.dueAt()
	}
	e.extended = e.deadline()
	e.wake(n.w)
	e.due = n.w
	e.waits = e.due > e.first
}
