package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/slab"
)

// This file looks up jobs, and lists dead letters and permits. The lists read an Image, so that a long scan does not
// block Apply.

// ListFilter selects jobs of a pool. Empty fields select all.
type ListFilter struct {
	Pool   string
	Tenant string
	Lane   string
	Group  string
	// DueBefore selects the jobs that are due before this time. 0 means no bound.
	DueBefore Wall
	// ExactKey makes KeyPrefix the whole key.
	KeyPrefix string
	ExactKey  bool
	// OnlyQueued and OnlyClaimed select one state.
	OnlyQueued, OnlyClaimed bool
	// Retrying selects the jobs that LaneHealth.Retrying counts.
	Retrying bool
	// FailureCode selects the retrying jobs whose last failure had this code.
	FailureCode string
}

// ListedJob is the public view of a job.
type ListedJob struct {
	Tenant   string
	Key      string
	Category string
	Lane     string
	Route    string
	Group    string
	// Claimed and Dead are the job's state. If neither is set, it is queued.
	Claimed bool
	Dead    bool
	DueAt   Wall
	// FirstDueAt is when the job, or this occurrence of a recurring job, first came due.
	FirstDueAt  Wall
	Seq         uint64
	Attempts    int32
	MaxAttempts int32
	// Every and Cadence are the job's recurrence, as scheduled.
	Every   time.Duration
	Cadence string
	// History is the latest failed attempts, oldest first. For a recurring job it covers only this occurrence.
	History []Attempt
	// DiedAt is when the job was dead-lettered, or 0 if it is not a dead letter.
	DiedAt Wall
	// Place is the job's cursor in ListDead.
	Place DeadPlace
	// Dedupe is JobSpec.Dedupe. RerunPending means that the job runs again after its current claim.
	Dedupe, RerunPending bool
	// Cost and Costs are as scheduled. Deadline is 0 without one.
	Cost     int64
	Costs    Amounts
	Deadline Wall
	// These fields are as scheduled; see JobSpec.
	LockKey                string
	Keys                   Keys
	MaxHold                time.Duration
	Ordered, CatchUpLatest bool
	// Fence, WorkerID and ClaimedAt are those of the job's claim, if it is claimed.
	Fence     int64
	WorkerID  string
	ClaimedAt Wall
	// GroupPaused means that the job's group is paused, so it cannot be claimed until the group is resumed.
	GroupPaused bool
	// StopsOrder means that the job is an ordered dead letter that blocks the jobs after it. Successors is their
	// number.
	StopsOrder bool
	Successors int64
	// StoppedBy is the key of the dead letter that blocks this ordered job, or empty.
	StoppedBy string
	// Throttles counts the job's consecutive 429s.
	Throttles int32
	// Snoozed means that the job is queued by a snooze, and has neither failed nor been throttled since.
	Snoozed bool
}

// DeadPlace is a cursor for ListDead. The zero value is the start.
type DeadPlace struct {
	// Tenant is the tenant's number, which is never reused.
	Tenant uint64
	Key    string
	// Letter distinguishes the occurrences of a recurring job. It is 0 for other jobs.
	Letter uint64
}

// GetJob returns one job, which may be a dead letter.
func (s *State) GetJob(pool, tenant, key string) (ListedJob, *Error) {
	p := s.pools.byName(pool)
	if p == nil {
		return ListedJob{}, s.moves.notServed(pool)
	}
	e := s.due.job(p.tenant(tenant), key)
	if e == nil {
		return ListedJob{}, s.jobGone(s.w, pool, tenant, key)
	}
	return s.listed(e), nil
}

// checkLane rejects a lane that the pool does not have.
func (im *Image) checkLane(field, pool, lane string) *Error {
	for _, p := range im.pools {
		if p.Name == pool && lane != "" && !slices.ContainsFunc(p.Lanes, func(l LaneRow) bool { return l.Name == lane }) {
			return unknownLane(pool, field, lane)
		}
	}
	return nil
}

// ListDead returns up to limit dead letters after the cursor that match the filter. They are ordered by
// when their tenant was registered, then by key and occurrence.
func (im *Image) ListDead(pool string, f DeadFilter, after DeadPlace, limit int) ([]ListedJob, *Error) {
	if err := im.checkLane("filter.lane", pool, f.Lane); err != nil {
		return nil, err
	}
	p, err := im.servedPool(pool)
	if err != nil || p.deadLetters.Len() == 0 {
		return nil, err
	}
	var rows []ListedJob
	visit := func(v *jobView) bool {
		if len(rows) < limit && f.selects(v) {
			rows = append(rows, im.listed(v.job()))
		}
		return len(rows) < limit
	}
	from := jobName{tenant: after.Tenant, key: after.Key, occurrence: after.Letter + 1}
	if p.deadLetters.Len() <= fewDeadLetters {
		p.scanDeadLetters(from, visit)
	} else {
		im.scanJobs(p, f.Tenant, f.KeyPrefix, from, visit)
	}
	return rows, nil
}

// fewDeadLetters is how many dead letters ListDead sorts for a page, rather than look for them among the pool's jobs.
const fewDeadLetters = 2000

// scanDeadLetters visits the pool's dead letters in key order, from a cursor on, until visit returns false.
func (p *poolImage) scanDeadLetters(from jobName, visit func(*jobView) bool) {
	jobs := p.deadLetters.store
	refs := slices.DeleteFunc(slices.Collect(p.deadLetters.From(slab.Cursor{})), func(ref slab.Ref) bool { return jobs.compareName(ref, &from) < 0 })
	slices.SortFunc(refs, jobs.compareNames)
	var v jobView
	for _, ref := range refs {
		jobs.view(ref, &v)
		if !visit(&v) {
			return
		}
	}
}

// StopsAtDeadLetter reports whether a pool has stop_at_dead_letter.
func (im *Image) StopsAtDeadLetter(pool string) bool {
	return slices.ContainsFunc(im.policy.Policy.Pools, func(p PoolPolicy) bool { return p.Name == pool && p.StopAtDeadLetter })
}

func (im *Image) hasPool(name string) bool {
	return im.moves().of(name).Phase < MoveSealed && slices.ContainsFunc(im.pools, func(p PoolRow) bool { return p.Name == name })
}

func (im *Image) servedPool(name string) (*poolImage, *Error) {
	if !im.hasPool(name) {
		return nil, im.moves().notServed(name)
	}
	return &im.perPool[slices.IndexFunc(im.perPool, func(p poolImage) bool { return p.name == name })], nil
}

func (s *State) listed(e *dueJob) ListedJob {
	row := e.listed(s.w-Wall(s.t), s.permits.live, s.permits.parts, s.due.pausedGroups)
	e.describeStop(&row, e.flow().tenant.pool.ordered)
	return row
}

func (im *Image) listed(e *dueJob) ListedJob {
	row := e.listed(im.header.W-Wall(im.header.T), im.permits, im.parts, im.pausedGroups)
	if row.Ordered {
		i := slices.IndexFunc(im.perPool, func(p poolImage) bool { return p.num == e.flow().tenant.pool.num })
		e.describeStop(&row, im.perPool[i].ordered)
	}
	return row
}

// listed returns the public view of the job. origin is the wall time that corresponds to cluster time 0, as of the last
// log entry.
func (e *dueJob) listed(origin Wall, permits collection.Tree[permitItem], parts collection.Tree[partItem], paused collection.Tree[pausedGroup]) ListedJob {
	row := ListedJob{
		Tenant: e.flow().tenant.id, Key: e.key, Category: e.category, Lane: e.flow().lane.name,
		Route: e.queue.route.name, Group: e.queue.group, Claimed: e.state == jobClaimed,
		Dead:  e.state == jobDead,
		DueAt: e.due, FirstDueAt: e.firstDue(), Seq: e.seq, Attempts: e.attempts, MaxAttempts: e.maxAttempts,
		History: e.history(), Place: DeadPlace{e.flow().tenant.num, e.key, e.occurrence},
		Dedupe: e.dedupe, RerunPending: e.pendingRerun() != nil, Throttles: int32(e.throttled),
		Cost: e.terms().cost, Costs: e.terms().costs, Deadline: e.deadline(),
		LockKey: e.terms().lock, Keys: e.terms().keys, MaxHold: e.terms().maxHold, Ordered: e.terms().ordered,
	}
	_, row.GroupPaused = paused.Get(pausedGroup{e.flow().tenant, row.Group})
	row.Snoozed = e.state == jobQueued && e.named() == namedBySnooze && e.asleep()
	if row.Claimed {
		ref := (&permitTable{live: permits, parts: parts}).claimOn(e)
		row.ClaimedAt = origin + Wall(ref.permit.granted)
		row.Fence, row.WorkerID = ref.permit.fence, ref.permit.worker
		if ref.part != nil {
			row.Fence = ref.part.fence
		}
	}
	if row.Dead {
		row.DiedAt = e.extra.diedAt
	}
	if r := e.recur; r != nil {
		row.Every, row.CatchUpLatest = r.every, r.latest
		if r.cadence != nil {
			row.Cadence = r.cadence.Name
		}
	}
	return row
}

// PermitFilter selects live permits of a pool. An empty tenant selects all.
type PermitFilter struct {
	Pool   string
	Tenant string
}

// PermitPlace is a cursor for ListPermits. The zero value is the start.
type PermitPlace struct {
	Index    uint64
	Position uint32
}

// ListedPermit is the public view of a live permit. It omits the permit token, which only the holder may
// have.
type ListedPermit struct {
	Fence  int64
	Tenant string
	Lane   string
	// HeldFor is the time since the permit was granted, and ExpiresIn the time until it expires.
	HeldFor   time.Duration
	ExpiresIn time.Duration
	Cost      int64
	Worker    string
	Job       string
	LockKey   string
	Cancelled bool
	Borrowed  bool
	// Uncounted means that the permit holds no slot, and Batch that it covers several jobs.
	Uncounted bool
	Batch     bool
	// Share means that the permit is a token lease. Worker then names the client, sidecar or node that holds it.
	Share bool
	Place PermitPlace
}

// permitAges is the number of bounds in PermitAges.
const permitAges = 5

// PermitAges returns the exclusive upper bounds of the permit age histogram. One more bin holds all older permits.
func PermitAges() [permitAges]time.Duration {
	return [...]time.Duration{time.Second, 10 * time.Second, time.Minute, 10 * time.Minute, time.Hour}
}

// PermitsByAge counts permits in the histogram bins of PermitAges.
type PermitsByAge [permitAges + 1]int64

// ListPermits returns up to limit live permits after the cursor that match the filter, oldest first. It
// scans the permits of all pools from the cursor until the page is full.
func (im *Image) ListPermits(at Instant, f PermitFilter, after PermitPlace, limit int) ([]ListedPermit, *Error) {
	if !im.hasPool(f.Pool) {
		return nil, im.moves().notServed(f.Pool)
	}
	var rows []ListedPermit
	from := permitKey{after.Index, after.Position + 1}
	collection.Ascend(im.permits, permitItem{permitKey: from}, func(i permitItem) bool {
		if len(rows) < limit && i.row.matches(&f) {
			rows = append(rows, im.listedPermit(i.row, at))
		}
		return len(rows) < limit
	})
	return rows, nil
}

// PermitsByAge counts the live permits that match the filter. It scans the permits of all pools.
func (im *Image) PermitsByAge(at Instant, f PermitFilter) (counts PermitsByAge) {
	at = max(at, im.header.T)
	ages := PermitAges()
	collection.Scan(im.permits, func(i permitItem) bool {
		if i.row.matches(&f) {
			class, exact := slices.BinarySearch(ages[:], at.Sub(i.row.granted))
			if exact {
				class++
			}
			counts[class]++
		}
		return true
	})
	return counts
}

func (p *permitRow) matches(f *PermitFilter) bool {
	t := p.flow.tenant
	return t.pool.name == f.Pool && (f.Tenant == "" || f.Tenant == t.id)
}

func (im *Image) listedPermit(p *permitRow, at Instant) ListedPermit {
	at = max(at, im.header.T)
	return ListedPermit{
		Fence: p.fence, Tenant: p.flow.tenant.id, Lane: p.flow.lane.name,
		HeldFor: at.Sub(p.granted), ExpiresIn: max(p.expires.Sub(at.Add(-im.header.LeaseOffset)), 0),
		Cost: p.Cost, Worker: p.worker, Job: p.job, LockKey: p.lock, Cancelled: p.cancelled, Borrowed: p.borrowed,
		Uncounted: !p.TakesTenantSlot(), Batch: p.batch, Share: p.shareAsked > 0, Place: PermitPlace{p.token.Index, p.token.Position},
	}
}
