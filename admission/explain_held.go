package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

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

// claimOn returns under what the entry is claimed.
func (pt *permitTable) claimOn(e *dueEntry) permitRef {
	if part := pt.part(e.claim); part != nil {
		return permitRef{pt.get(part.permit), part}
	}
	return permitRef{permit: pt.get(e.claim)}
}

func (pt *permitTable) permitInfo(ref permitRef, now Instant) *PermitInfo {
	p := ref.permit
	return &PermitInfo{
		Permit: pt.viewOf(ref, now), Entry: ref.entry(), Worker: p.worker, Cost: p.Cost,
		Borrowed: p.borrowed, Uncounted: p.uncounted,
	}
}
