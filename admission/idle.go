package admission

import (
	"math"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

const (
	// evictableFor is how long an idle tenant stays known in case it comes back, in
	// cluster time: as long as it takes to fill limits.tenants with new ones, both
	// limits being what they are by default. So no crowd that fits the one is held
	// up by the other, however seldom each comes.
	evictableFor = 100 * time.Second
	// forgetLimit bounds the tenants looked at in one entry, and those forgotten.
	forgetLimit = 2000
	// idleRecheck is when to look again at a tenant that is still ahead of its
	// lane's floor.
	idleRecheck = Instant(1e9)
)

// idleKey is a tenant's place in pool.idle or pool.spare.
type idleKey struct {
	at     Instant
	tenant *tenant
}

func idleKeyLess(a, b idleKey) bool {
	if a.at != b.at {
		return a.at < b.at
	}
	return a.tenant.num < b.tenant.num
}

// idleBy says whether a tenant may be found idle by that moment.
func (p *pool) idleBy(now Instant) bool {
	first, ok := p.idle.Min()
	return ok && first.at <= now
}

// noteIdle keeps pool.idle true after anything happened to the tenant.
func (s *State) noteIdle(t *tenant) {
	at := Instant(0)
	if t.permits == 0 && t.entries == 0 && t.waiting == 0 && t.reports == 0 && !t.row.paused && t.pausedGroups == 0 {
		at = max(s.t.Add(1), t.row.account.FullAt(t.config.plan)) // not in this log entry
		if at == logtime.Never {
			at = 0 // a used one_shot bucket is never forgotten
		}
	}
	s.setIdle(t, at, false)
}

func (s *State) setIdle(t *tenant, at Instant, evictable bool) {
	if at == t.row.idleAt && evictable == t.row.evictable {
		return
	}
	row := s.writeTenant(t)
	switch place := (idleKey{row.idleAt, t}); {
	case row.evictable:
		t.pool.evictable.Delete(place)
		t.pool.countUnconfigured(t, 1)
	case row.idleAt != 0:
		t.pool.idle.Delete(place)
	}
	row.idleAt, row.evictable = at, evictable
	t.indexIdle()
}

// indexIdle enters a known tenant where its row says.
func (t *tenant) indexIdle() {
	switch place := (idleKey{t.row.idleAt, t}); {
	case t.row.evictable:
		t.pool.evictable.Set(place)
		t.pool.countUnconfigured(t, -1)
	case t.row.idleAt != 0:
		t.pool.idle.Set(place)
	}
}

// forgetIdle finds tenants that nothing distinguishes from new ones: no permit, no
// entry, no pause of it or of a group, full buckets, and no tag that keeps them. It
// forgets those of which the pool has a word: they are never new. The others would
// count as new when they come back, and are spare for a while.
func (s *State) forgetIdle(p *pool) {
	for range forgetLimit {
		next, ok := p.idle.Min()
		if !ok || next.at > s.t {
			break
		}
		switch t := next.tenant; {
		case t.row.account.FullLate(t.config.plan, s.t):
			s.noteIdle(t)
		case t.ahead():
			s.setIdle(t, s.t+min(idleRecheck, math.MaxInt64-s.t), false)
		case t.unconfigured():
			s.setIdle(t, next.at, true)
		default:
			s.removeTenant(t)
		}
	}
	for range forgetLimit {
		next, ok := p.evictable.Min()
		if !ok || s.t.Sub(next.at) < evictableFor {
			return
		}
		s.removeTenant(next.tenant)
	}
}

// evictExcess forgets those that are spare longest where the pool knows more tenants
// than it may. It runs when the entry needs them no more.
func (s *State) evictExcess(p *pool) {
	for range forgetLimit {
		longest, ok := p.evictable.Min()
		if !ok || p.unconfigured+int64(p.evictable.Len()) <= p.limits.Tenants {
			return
		}
		s.removeTenant(longest.tenant)
	}
}

// ahead reports whether an idle tenant must stay resident because of its tags. Forgetting a tag
// gains a tenant nothing, so tags never occupy a place in limits.tenants. Tenants with an
// override are outside that limit and are never spare, so they stay to keep their turn.
func (t *tenant) ahead() bool {
	if !t.pool.featureLevel.has(evictDespiteTags) {
		return t.legacyAhead()
	}
	return !t.unconfigured() && (t.awaitsTurn() || t.leads())
}

func (s *State) removeTenant(t *tenant) {
	s.setIdle(t, 0, false)
	if t.pausedGroups > 0 {
		s.due.forgetPausedGroups(t)
	}
	for _, f := range t.flows {
		s.fair.removeFlow(f)
	}
	s.tenants.Delete(tenantItem{num: t.num})
	t.pool.tenants.Delete(t.id)
	t.pool.named.Delete(t)
	t.pool.countUnconfigured(t, -1)
}

// removeFlow drops the row of a demand that wants nothing, and any mark to be seated
// anew: it would be written again.
func (s *scheduler) removeFlow(f *flow) {
	f.dirty = false
	f.track.flows--
	s.flows.Delete(f.row.item())
}
