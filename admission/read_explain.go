package admission

import (
	"math"
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// An Explanation says why something waits, and what it waits for. It comes from the
// same examination as every refusal, only that here what lets it pass is told as
// well.
type Explanation struct {
	At       Instant
	Index    uint64
	Revision int64
	Pool     string
	Tenant   string
	Lane     string
	// Shed is why it would not be admitted now, nil if it would.
	Shed *Shed
	// Limits are all that were consulted.
	Limits []Consulted
	Share  TenantState
	Line   LineState
	// Reserved is who reserves the pool's tokens, or nil.
	Reserved *Reservation
	// Entry is set where an entry was asked about, Permit where a permit was or where
	// the entry is claimed under one.
	Entry  *EntryState
	Permit *PermitInfo
}

// Consulted is a limit that was consulted. Reason is none where it lets the request
// pass.
type Consulted struct {
	Limit
	Reason Reason
}

// TenantState is what its tenant may have, and has.
type TenantState struct {
	Entitled  bool
	Weight    int64
	Preferred int64
	// Counted are the live permits that count against Preferred: those of this lane
	// and the lanes above. Active are all of the tenant's.
	Counted int64
	Active  int64
	// MaxActive 0 means no cap.
	MaxActive int64
	Paused    bool
}

// LineState is what stands before it in its lane.
type LineState struct {
	// Tag is where it stands in the order of its class, Floor the order's virtual time.
	Tag, Floor int64
	// Own are the tenant's own waiters that came before.
	Own int64
	// Waiting and Due count the others before it: tenants whose requests wait, and
	// tenants whose entries are due.
	Waiting, Due int64
	// First are the first few of them.
	First []Ahead
}

// Ahead is a tenant that goes before.
type Ahead struct {
	Tenant   string
	Entitled bool
	// Due are its entries, Waiting its requests in line.
	Due, Waiting int64
}

// Reservation is a request that lacks nothing but the pool's tokens.
type Reservation struct {
	Tenant, Lane string
	Cost         int64
	// TokensIn is the time until it has them, if nothing takes any, or Absent.
	TokensIn time.Duration
	// Before says that it goes before what was asked about.
	Before bool
}

// ExplainQuery names what to explain: a request, or else an entry or a permit.
type ExplainQuery struct {
	// Request is asked as a dry run. With the RequestID of one that waits, that one
	// is explained where it stands.
	Request Acquire
	// Key is an entry's of the request's tenant, or empty.
	Key string
	// Permit is a permit's token, or zero.
	Permit Token
}

// Explain says why something waits. It changes nothing.
func (s *State) Explain(at Instant, w Wall, q *ExplainQuery) (*Explanation, *Error) {
	at = max(at, s.t)
	e := &Explanation{At: at, Index: s.index, Revision: s.revision}
	switch {
	case q.Permit != Token{}:
		return e, s.explainPermit(e, q.Permit)
	case q.Key != "":
		return e, s.explainEntry(e, w, q)
	}
	return e, s.explainRequest(e, &q.Request)
}

func (s *State) explainRequest(e *Explanation, op *Acquire) *Error {
	p := s.pools.byName(op.Pool)
	if p == nil {
		return poolNotFound(op.Pool)
	}
	if w := s.waiters.byID.Get(requestKey{p.num, op.Tenant, op.RequestID}); w != nil && op.RequestID != "" {
		s.explainNeed(e, w.flow, w.need(), w.source())
		return nil
	}
	lane, err := p.tenant(op.Tenant).laneFor(op.Category)
	if err == nil {
		err = p.checkMeters(op.Costs)
	}
	if err != nil {
		return err
	}
	fresh := *op // whatever its id was granted before
	fresh.RequestID = ""
	op = &fresh
	a := &pendingAcquire{op: op, flow: p.tenant(op.Tenant).flowOn(lane.trackOf(op.Category))}
	c := s.fullLimitCheck(e, a.flow, op.need(), sourceCount)
	c.runAcquire(a)
	e.conclude(c)
	if d := s.Decide(e.At, op); d.Decision.Shed == nil && !p.shadow {
		e.Shed = nil // an entry of this moment would first make room
	}
	return nil
}

// explainNeed examines what a demand needs that stands where one of its sources
// does.
func (s *State) explainNeed(e *Explanation, f *flow, n need, src source) {
	c := s.fullLimitCheck(e, f, n, src)
	c.run()
	e.conclude(c)
}

// fullLimitCheck begins an examination that tells what passes, too, and
// describes the demand.
func (s *State) fullLimitCheck(e *Explanation, f *flow, n need, src source) *limitCheck {
	c := s.newLimitCheck(f, n, e.At)
	c.full = true
	if holder, ok := s.fair.reservation(c.pool, e.At); ok {
		before := f.passed(holder) && (src == sourceCount || holder.Flow != f) && !f.exempt(n.noWait, holder, e.At)
		if before {
			c.holder = &holder
		}
		e.Reserved = &Reservation{
			Tenant: holder.Flow.tenant.id, Lane: holder.Flow.lane.name, Cost: usageAt(holder).Cost, Before: before,
			TokensIn: untilMillis(e.At, tokensReadyAt(holder, e.At)),
		}
	}
	e.describe(f)
	e.Line = s.lineOf(f, f.seqOf(src))
	if f.row != nil && src != fromEntries {
		e.Line.Own = s.waiters.ownAhead(f, n.seq)
	}
	return c
}

func (e *Explanation) conclude(c *limitCheck) {
	e.Limits = c.consulted
	if c.reason != ReasonNone {
		e.Shed = c.shed()
	}
}

func (e *Explanation) describe(f *flow) {
	t := f.tenant
	e.Pool, e.Tenant, e.Lane = t.pool.name, t.id, f.lane.name
	e.Share = TenantState{
		Entitled: f.kind() == entitled, Weight: t.config.weight, Preferred: t.config.preferred,
		Counted: t.activeUpTo(f.lane.rank), Active: t.active, MaxActive: t.config.maxActive, Paused: t.paused(),
	}
}

// aheadShown bounds those named that stand ahead.
const aheadShown = 5

// seqOf returns where the source stands among equal tags: last if it stands
// nowhere.
func (f *flow) seqOf(src source) uint64 {
	if src < queuedSources && f.row != nil && f.row.sources[src].state.queued() {
		return f.row.sources[src].seq
	}
	return math.MaxUint64
}

// lineOf tells who stands before the demand in its track, if it stands in that
// place among equal tags.
func (s *State) lineOf(f *flow, seq uint64) LineState {
	k := f.kind()
	at := LineState{Tag: f.tagIn(k), Floor: f.class(k).Floor()}
	for of := entitled; of <= k; of++ {
		c := f.class(of)
		first := []position(nil)
		for src := range queuedSources {
			end := position{Tag: c.Key(src, at.Tag), Seq: seq}
			before := int64(c.Len(src))
			if of == k {
				before = c.Rank(src, at.Tag, seq)
			}
			first = append(first, c.firstOthers(src, before, f)...)
			if of == k && f.row != nil && f.row.sources[src].state == queuedAs(k) && f.position(src).Before(end) {
				before-- // its own
			}
			if src == fromEntries {
				at.Due += before
			} else {
				at.Waiting += before
			}
		}
		slices.SortFunc(first, position.Compare)
		at.name(first, of)
	}
	return at
}

// firstOthers returns the first few of a source's first n positions, except those of one flow.
func (c *class) firstOthers(src source, n int64, own *flow) (first []position) {
	c.Scan(src, func(p position) bool {
		if n--; n < 0 {
			return false
		}
		if p.Flow != own {
			first = append(first, p)
		}
		return len(first) < aheadShown
	})
	return first
}

// name adds the tenants at the positions to the first few.
func (l *LineState) name(first []position, k classKind) {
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

// ownAhead counts the tenant's own waiters in the lane's queues before a place in
// line.
func (wl *waitList) ownAhead(f *flow, seq uint64) int64 {
	n := int64(0)
	for src := fromWaiters; src <= fromRateWaiters; src++ {
		n += collection.Rank(wl.queues, waiterQueueKey{flow: f.num, source: src, seq: seq}, waiterQueueKeyLess) -
			collection.Rank(wl.queues, waiterQueueKey{flow: f.num, source: src}, waiterQueueKeyLess)
	}
	return n
}

// EntryState is how an entry stands.
type EntryState struct {
	ListedEntry
	// DueIn is the time until it comes due, not positive once it is.
	DueIn time.Duration
	// Ahead counts the entries of its route before it, and RoutesAhead the routes of
	// its tenant in its lane whose turn comes before its own, maxRoutesAhead at most.
	// Both are 0 where it is not due, or its group is paused.
	Ahead       int64
	RoutesAhead int64
}

// maxRoutesAhead bounds the routes that are counted, and the groups of its own
// route whose entries are.
const maxRoutesAhead = 1000

// PermitInfo is how a permit stands.
type PermitInfo struct {
	Permit
	Entry  string
	Worker string
	Cost   int64
	// Borrowed says that it is beyond what the tenant is entitled to, Uncounted that
	// it holds no slot.
	Borrowed  bool
	Uncounted bool
}

func (s *State) explainEntry(e *Explanation, w Wall, q *ExplainQuery) *Error {
	p := s.pools.byName(q.Request.Pool)
	if p == nil {
		return poolNotFound(q.Request.Pool)
	}
	row := s.due.entry(p.tenant(q.Request.Tenant), q.Key)
	if row == nil {
		return entryNotFound(q.Request.Pool, q.Request.Tenant, q.Key)
	}
	f := row.flow()
	e.Entry = &EntryState{ListedEntry: row.listed(), DueIn: row.due.Sub(w)}
	switch row.state {
	case entryQueued:
		e.Entry.Ahead, e.Entry.RoutesAhead = s.due.turnOf(row)
		c := s.fullLimitCheck(e, f, need{Usage: row.usage()}, fromEntries)
		if row.queue.paused {
			c.add(Paused, Limit{Name: "paused_group", Scope: ScopeTenant, Asked: 1}, logtime.Never)
		}
		c.run()
		e.conclude(c)
		return nil
	case entryClaimed:
		e.Permit = s.permits.permitInfo(s.permits.claimOn(row), e.At)
	}
	e.describe(f)
	return nil
}

// turnOf tells what goes before a queued entry within its demand.
func (x *dueIndex) turnOf(e *dueEntry) (entries, routes int64) {
	r := e.queue.route
	if e.queue.row == nil || e.queue.paused || e.delayed {
		return 0, 0
	}
	for _, q := range r.ready[:min(len(r.ready), maxRoutesAhead)] {
		entries += collection.Rank(x.queued, queueKey{queue: q.num, at: e.place()}, queueKeyLess) -
			collection.Rank(x.queued, queueKey{queue: q.num, at: place{first: beginning}}, queueKeyLess)
	}
	for at := r.flow.ring.front; at != r && routes < maxRoutesAhead; at = at.next {
		routes++
	}
	return entries, routes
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
		Permit: pt.viewOf(ref, now), Entry: ref.entry(), Worker: p.worker, Cost: p.Cost,
		Borrowed: p.borrowed, Uncounted: p.uncounted,
	}
}
