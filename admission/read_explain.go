package admission

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/logtime"
)

// An Explanation describes why a request or a job waits, and for what. It comes from the same limit check as every
// refusal, but also lists the limits that pass.
type Explanation struct {
	At       Instant
	Index    uint64
	Revision int64
	Pool     string
	Tenant   string
	Lane     string
	// Shed is why it would not be admitted now, or nil if it would be. It is also nil for a permit, a claimed job and
	// a dead letter.
	Shed *Shed
	// Limits are all the limits that were checked.
	Limits []Consulted
	Share  TenantState
	Line   LineState
	// Reserved is the queued work that has tokens or a slot set aside, or nil.
	Reserved *Reservation
	// Job is set if the query names a job. Permit is set if it names a permit or a claimed job.
	Job    *JobState
	Permit *PermitInfo
	// PausedGroup is the paused group with the tenant's oldest due job in the lane, or empty.
	PausedGroup string
	// Stopping lists the first few cancelled or overdue permits that hold the lock of the explained request or job.
	// If that has no lock key, Stopping lists such permits of its tenant.
	Stopping []StoppingPermit
	// Waiting and Categories are set if the query names a lane. Waiting means that the tenant's queued work is explained,
	// and not a new request. Categories are those that have tracks of their own in the lane.
	Waiting    bool
	Categories []string
}

// TenantState is a tenant's settings and current usage, in an Explanation.
type TenantState struct {
	Entitled  bool
	Weight    int64
	Preferred int64
	// Counted is the number of the tenant's slots that count against Preferred: those in this lane and higher ones.
	// Active counts its slots in all lanes.
	Counted int64
	Active  int64
	// MaxActive is the tenant's max_active, or 0 if it has no cap.
	MaxActive int64
	Paused    bool
	// Plan is the tenant's plan, or empty.
	Plan string
}

// LineState describes what is ahead of a request or a job in its lane or, while an all_tenants bucket refuses it, in the
// line for that value.
type LineState struct {
	// Tag is the place of the request or job in its fair queue; the lowest tag goes next. Floor is that queue's
	// virtual time, which no queued tag is below.
	Tag, Floor int64
	// Own counts the earlier waiters that are queued in the same flow. It is 0 for a job.
	Own int64
	// Waiting counts the other tenants with waiters ahead of the request or job, and Due those with due jobs ahead of
	// it. Both cover only its track. A tenant with both ordinary and rate-only waiters ahead counts twice.
	Waiting, Due int64
	// First lists the first few tenants that are ahead.
	First []Ahead
}

// Ahead is a tenant that is ahead in the fair queue.
type Ahead struct {
	Tenant   string
	Entitled bool
	// Due counts the tenant's due jobs in this track, and Waiting its waiters there. Both omit parked work, and Due
	// omits paused groups.
	Due, Waiting int64
}

// ExplainQuery names what to explain: Permit if it is set, else Key, else Lane, else Request.
type ExplainQuery struct {
	// Request is evaluated as a dry run. If its RequestID is a waiter's, that waiter is explained at its
	// position.
	Request Acquire
	// Key names a job of the request's pool and tenant, or is empty.
	Key string
	// Permit is a permit token, or zero.
	Permit Token
	// Lane selects the tenant's next queued work in a lane and the request's category, or is empty.
	Lane string
}

// Explain reports why something waits. It does not change the state.
func (s *State) Explain(at Instant, w Wall, q *ExplainQuery) (*Explanation, *Error) {
	at = max(at, s.t)
	e := &Explanation{At: at, Index: s.index, Revision: s.revision}
	var err *Error
	switch {
	case q.Permit != Token{}:
		err = s.explainPermit(e, q.Permit)
	case q.Key != "":
		err = s.explainJob(e, w, q)
	case q.Lane != "":
		err = s.explainLane(e, w, q)
	default:
		err = s.explainRequest(e, &q.Request)
	}
	e.Stopping = s.stoppingFor(e, q)
	return e, err
}

func (s *State) explainRequest(e *Explanation, op *Acquire) *Error {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return s.moves.notServed(op.Pool)
	}
	if w := s.waiters.byID.Get(requestKey{p.num, op.Tenant, op.RequestID}); w != nil && op.RequestID != "" {
		s.explainNeed(e, w.flow, w.need(), w.source())
		return nil
	}
	lane, err := p.tenant(op.Tenant).laneFor(op.Category)
	if err == nil {
		err = cmp.Or(p.checkMeters(op.Costs), p.checkKeys(op.Category, op.Keys))
	}
	if err != nil {
		return err
	}
	s.explainNew(e, p.tenant(op.Tenant), lane, op)
	return nil
}

// explainNew fills in the explanation for a request that has not arrived yet.
func (s *State) explainNew(e *Explanation, t *tenant, l *lane, op *Acquire) {
	fresh := *op // ignore an earlier grant for this request ID
	fresh.RequestID = ""
	op = &fresh
	a := &pendingAcquire{op: op, flow: t.flowOn(l.trackFor(new(op.usage())))}
	c := s.fullLimitCheck(e, a.flow, op.need(), sourceCount)
	e.Reserved = c.explain(sourceCount)
	c.checkTables(a)
	e.conclude(c)
	if own, _ := t.laneFor(op.Category); own != l { // Decide would answer for another lane
		return
	}
	if d := s.Decide(e.At, op); d.Decision.Shed == nil && !t.pool.shadow && !c.asides.stale {
		e.Shed = nil // the next log entry would free room before deciding
	}
}

// explainNeed fills in the explanation for queued work with the requirements n, at the queue position of the flow's
// source src.
func (s *State) explainNeed(e *Explanation, f *flow, n need, src source) {
	c := s.fullLimitCheck(e, f, n, src)
	e.Reserved = c.explain(src)
	e.conclude(c)
}

// fullLimitCheck starts a limit check that also records the limits that pass. It fills in the explanation's
// tenant and queue position.
func (s *State) fullLimitCheck(e *Explanation, f *flow, n need, src source) *limitCheck {
	c := s.newLimitCheck(f, n, e.At)
	c.full = true
	e.describe(f)
	ownWorkers := src == fromJobs && c.pool.readerPoll(f, e.At).tenant != nil && !f.track.hasWorker(e.At)
	e.Line = s.lineOf(f, f.seqOf(src), ownWorkers)
	if f.row != nil && src != fromJobs {
		e.Line.Own = s.waiters.ownAhead(f, n.seq)
	}
	return c
}

func (e *Explanation) conclude(c *limitCheck) {
	e.Limits = c.consulted
	if line, waits := c.lineOnValue(); waits {
		e.Line = line
	}
	if c.reason != ReasonNone {
		e.Shed = c.shed()
	}
}

func (e *Explanation) describe(f *flow) {
	t := f.tenant
	e.Pool, e.Tenant, e.Lane = t.pool.name, t.id, f.lane.name
	e.PausedGroup = t.oldestPausedGroup(f.lane)
	e.Share = TenantState{
		Entitled: f.kind() == entitled, Weight: t.config.weight, Preferred: t.config.preferred,
		Counted: t.active.UpTo(f.lane.rank), Active: t.active.Total(), MaxActive: t.config.caps.Max(), Paused: t.paused(),
		Plan: t.config.plan,
	}
}

// aheadShown bounds the length of LineState.First.
const aheadShown = 5

// seqOf returns the source's tie-breaker among equal tags. A source that is not queued sorts last.
func (f *flow) seqOf(src source) uint64 {
	if src < queuedSources && f.row != nil && f.row.sources[src].state.queued() {
		return f.row.sources[src].seq
	}
	return math.MaxUint64
}

// lineOf returns what is ahead of the flow in its track. seq breaks ties between equal tags. ownWorkers means that all
// known workers name a tenant, so another tenant's jobs go first only if a poll lease of their own pins them.
func (s *State) lineOf(f *flow, seq uint64, ownWorkers bool) LineState {
	k := f.kind()
	at := LineState{Tag: f.tagIn(k), Floor: f.class(k).Floor()}
	for of := entitled; of <= k; of++ {
		c := f.class(of)
		first := []position(nil)
		for src := range queuedSources {
			end := position{Tag: c.Shared(at.Tag), Seq: seq}
			index, hasOwn := src, true
			if src == fromJobs && ownWorkers {
				index, hasOwn = fairqueue.Pinned, f.row.lease.Pins()
			}
			before := int64(c.Len(index))
			if of == k {
				before = c.Rank(index, at.Tag, seq)
			}
			first = append(first, c.firstOthers(index, before, f)...)
			if of == k && hasOwn && f.row != nil && f.row.sources[src].state == queuedAs(k) && f.front(src).Before(end) {
				before-- // exclude the flow itself
			}
			if src == fromJobs {
				at.Due += before
			} else {
				at.Waiting += before
			}
		}
		slices.SortFunc(first, position.Compare)
		at.appendAhead(first, of)
	}
	return at
}

// firstOthers returns up to aheadShown of the first n positions of a source, skipping those of the flow own.
func (c *class) firstOthers(src source, n int64, own *flow) (first []position) {
	c.Scan(src, func(p position) bool {
		n--
		if n < 0 {
			return false
		}
		if p.Flow != own {
			first = append(first, p)
		}
		return len(first) < aheadShown
	})
	return first
}

// appendAhead appends the tenants at these positions to First, until it is full.
func (l *LineState) appendAhead(first []position, k classKind) {
	for _, p := range first {
		if len(l.First) == aheadShown {
			return
		}
		f := p.Flow
		l.First = append(l.First, Ahead{
			Tenant: f.tenant.id, Entitled: k == entitled, Due: f.due, Waiting: f.queued[0] + f.queued[1] + f.locked,
		})
	}
}

// ownAhead counts the flow's queued waiters that arrived before seq.
func (wl *waitList) ownAhead(f *flow, seq uint64) int64 {
	n := int64(0)
	for src := fromWaiters; src <= fromRateWaiters; src++ {
		n += collection.Rank(wl.queues, waiterQueueKey{flow: f.num, source: src, seq: seq}, waiterQueueKeyLess) -
			collection.Rank(wl.queues, waiterQueueKey{flow: f.num, source: src}, waiterQueueKeyLess)
	}
	return n
}

// JobState is the status of a job, in an Explanation.
type JobState struct {
	ListedJob
	// DueIn is the time until the job is due, or at most 0 if it already is.
	DueIn time.Duration
	// Ahead counts the jobs ahead of this one in its route (a sub-queue; a tenant's routes take turns).
	// RoutesAhead counts the routes whose turn comes first, up to 1000. Both are 0 if nothing in the job's queue
	// is due, the job waits for a retry, or its group is paused. If its queue is parked (see fair_park.go), it has no
	// turn, so Ahead counts the older jobs that wait for the same limit, and RoutesAhead is 0.
	Ahead       int64
	RoutesAhead int64
	// WaitsFor is the key of the ordered job that must run first, or empty. If it is set, Ahead counts the ordered jobs
	// before this one.
	WaitsFor string
}

// maxRoutesAhead bounds the routes that turnOf counts, and the queues whose jobs it counts.
const maxRoutesAhead = 1000

// PermitInfo is the status of a permit.
type PermitInfo struct {
	Permit
	Job    string
	Worker string
	Cost   int64
	// Borrowed means that the permit exceeded the tenant's preferred_active when it was granted. Uncounted means that
	// it holds no slot.
	Borrowed  bool
	Uncounted bool
}

func (s *State) explainJob(e *Explanation, w Wall, q *ExplainQuery) *Error {
	p := s.pools.byName(q.Request.Pool)
	if p == nil {
		return s.moves.notServed(q.Request.Pool)
	}
	row := s.due.job(p.tenant(q.Request.Tenant), q.Key)
	if row == nil {
		return s.jobGone(w, q.Request.Pool, q.Request.Tenant, q.Key)
	}
	f := row.flow()
	e.Job = &JobState{ListedJob: s.listed(row), DueIn: row.due.Sub(w)}
	switch row.state {
	case jobQueued:
		e.Job.Ahead, e.Job.RoutesAhead = s.due.turnOf(row)
		c := s.fullLimitCheck(e, f, row.need(), fromJobs)
		if row.queue.inPausedGroup() {
			c.add(Paused, Limit{Name: "paused_group", Scope: ScopeTenant, Asked: 1}, logtime.Never)
		}
		if s.due.keyRuns(f.tenant, row.key) {
			c.add(LockBusy, Limit{Name: "same_key", Scope: ScopeTenant, Capacity: 1, Used: 1, Asked: 1}, logtime.Never)
		}
		if row.hasPredecessor() {
			e.Job.WaitsFor, e.Job.Ahead = row.predecessors()
			c.add(LockBusy, Limit{Name: "ordered", Scope: ScopeTenant, Capacity: 1, Used: e.Job.Ahead, Asked: 1}, logtime.Never)
		}
		e.Reserved = c.explain(fromJobs)
		e.conclude(c)
		return nil
	case jobClaimed:
		e.Permit = s.permits.permitInfo(s.permits.claimOn(row), e.At)
	}
	e.describe(f)
	return nil
}

// need returns what a queued job requires in order to be granted. Only the flow's
// first job is ordered among the tenant's waiters, by flowRow.jobArrival. The other jobs rank last, like a new
// request.
func (e *dueJob) need() need {
	f := e.flow()
	n := need{Usage: e.usage(), lock: e.terms().lock, seq: f.row.jobArrival}
	if f.ring.empty() || f.firstJob().seq != e.seq {
		n.seq = notWaiting
	}
	if q := e.queue; q.row != nil && q.first.seq == e.seq {
		n.keySeq = q.row.arrival
	}
	return n
}

// turnOf counts the jobs and routes ahead of a queued job within its flow.
func (x *dueIndex) turnOf(e *dueJob) (jobs, routes int64) {
	r := e.queue.route
	if e.queue.row == nil || e.queue.paused() || e.queue.awaitsPause() || e.delayed {
		return 0, 0
	}
	aheadIn := func(q *queue) int64 {
		return int64(x.queued.Count(x.queued.seek(q.front, q.start()), x.queued.seek(q.back, q.key(e.place()))))
	}
	if e.queue.parked() {
		jobs = aheadIn(e.queue)
		for _, q := range r.flow.parkedQueues[:min(len(r.flow.parkedQueues), maxRoutesAhead)] {
			if q != e.queue && q.waitsWith(e.queue) {
				jobs += aheadIn(q)
			}
		}
		return jobs, 0
	}
	for _, q := range r.ready[:min(len(r.ready), maxRoutesAhead)] {
		jobs += aheadIn(q)
	}
	for at := r.flow.ring.front; at != r && routes < maxRoutesAhead; at = at.next {
		routes++
	}
	return jobs, routes
}

// waitsWith reports whether two parked queues of a flow wait for the same lock, key value or limit of their tenant.
func (q *queue) waitsWith(o *queue) bool {
	a, b := q.row.parking, o.row.parking
	if q.keys.follows || o.keys.follows || a.onKey() != b.onKey() {
		return false
	}
	if !a.onKey() { // the parking of an all_tenants value does not name its key
		return q.keys.keys == o.keys.keys
	}
	return q.keyLineItem(a).tenantKey == o.keyLineItem(b).tenantKey
}

func (s *State) explainPermit(e *Explanation, t Token) *Error {
	ref := s.permits.lookup(t)
	if ref.permit == nil {
		ended := s.permits.released(t)
		if ended == nil {
			e.Permit = &PermitInfo{Permit: Permit{Token: t, State: PermitLost}}
			return nil
		}
		e.Pool, e.Tenant = ended.pool.name, ended.tenant
		e.Permit = &PermitInfo{Permit: Permit{Token: t, Pool: e.Pool, Tenant: e.Tenant, State: PermitReleased}}
		return nil
	}
	e.Permit = s.permits.permitInfo(ref, e.At)
	e.describe(ref.permit.flow)
	return nil
}

func (pt *permitTable) permitInfo(ref permitRef, now Instant) *PermitInfo {
	p := ref.permit
	return &PermitInfo{
		Permit: pt.viewOf(ref, now), Job: ref.job(), Worker: p.worker, Cost: p.Cost,
		Borrowed: p.borrowed, Uncounted: !p.TakesTenantSlot(),
	}
}
