package admission

import (
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// This file has the reads about groups. Their cost depends on the size of the page, or on the number of paused groups,
// which limits.paused_groups bounds. It does not depend on the jobs.

// GroupProgress counts a group's jobs by state.
type GroupProgress struct {
	Name                  string
	Queued, Running, Dead int64
	Paused                bool
}

// GetGroup returns the progress of a tenant's group, which need not have jobs.
func (s *State) GetGroup(pool, tenant, name string) (GroupProgress, *Error) {
	p := s.pools.byName(pool)
	if p == nil {
		return GroupProgress{}, s.moves.notServed(pool)
	}
	t := p.tenants.Get(tenant)
	if t == nil {
		return GroupProgress{Name: name}, nil
	}
	return s.due.progress(t, name), nil
}

// ListGroups returns up to limit of the tenant's groups that have jobs, in order of name, after the given one.
func (s *State) ListGroups(pool, tenant, after string, limit int) ([]GroupProgress, *Error) {
	p := s.pools.byName(pool)
	if p == nil {
		return nil, s.moves.notServed(pool)
	}
	t := p.tenants.Get(tenant)
	if t == nil {
		return nil, nil
	}
	var list []GroupProgress
	collection.Ascend(s.due.groupTallies, groupTally{tenant: t.num, name: after + "\x00"}, func(g groupTally) bool {
		if len(list) >= limit || g.tenant != t.num {
			return false
		}
		list = append(list, s.due.progress(t, g.name))
		return true
	})
	return list, nil
}

func (x *dueIndex) progress(t *tenant, name string) GroupProgress {
	all, _ := x.groupTallies.Get(groupTally{tenant: t.num, name: name})
	row := GroupProgress{Name: name, Dead: all.dead, Paused: x.groupPaused(t, name)}
	if g := x.grouped.Get(groupKey{t, name}); g != nil {
		row.Queued = g.queued
	}
	row.Running = all.jobs - row.Queued - row.Dead
	return row
}

// PausedGroup is the public view of a paused group.
type PausedGroup struct {
	Tenant, Group string
	// Queued counts the group's queued jobs, due or not.
	Queued int64
	Place  GroupPlace
}

// GroupPlace is a cursor for ListPausedGroups. The zero value is the start.
type GroupPlace struct {
	// Tenant is the tenant's number, which is never reused.
	Tenant uint64
	Group  string
}

// GroupFilter selects paused groups of a pool. An empty tenant selects all.
type GroupFilter struct {
	Pool, Tenant string
	// SkipEmpty leaves out groups without queued jobs.
	SkipEmpty bool
}

// ListPausedGroups returns up to limit paused groups after the cursor. They are ordered by when their
// tenant was registered, then by name.
func (s *State) ListPausedGroups(f GroupFilter, after GroupPlace, limit int) ([]PausedGroup, *Error) {
	p := s.pools.byName(f.Pool)
	if p == nil {
		return nil, s.moves.notServed(f.Pool)
	}
	from := pausedGroup{&tenant{num: after.Tenant}, after.Group + "\x00"}
	only := p.tenants.Get(f.Tenant)
	if only != nil && only.num > after.Tenant {
		from = pausedGroup{tenant: only}
	}
	var list []PausedGroup
	collection.Ascend(s.due.pausedGroups, from, func(g pausedGroup) bool {
		if len(list) >= limit || (f.Tenant != "" && g.tenant != only) {
			return false
		}
		if row := s.due.listedGroup(g); g.tenant.pool == p && (row.Queued > 0 || !f.SkipEmpty) {
			list = append(list, row)
		}
		return true
	})
	return list, nil
}

func (x *dueIndex) listedGroup(g pausedGroup) PausedGroup {
	row := PausedGroup{Tenant: g.tenant.id, Group: g.name, Place: GroupPlace{g.tenant.num, g.name}}
	if jobs := x.grouped.Get(groupKey(g)); jobs != nil {
		row.Queued = jobs.queued
	}
	return row
}

// groupsShown bounds the length of TenantStatus.PausedGroups.
const groupsShown = 10

// largestPausedGroups returns the tenant's paused groups with the most jobs, and the number of others.
func (x *dueIndex) largestPausedGroups(t *tenant) (top []PausedGroup, more int64) {
	collection.Ascend(x.pausedGroups, pausedGroup{tenant: t}, func(g pausedGroup) bool {
		if g.tenant != t {
			return false
		}
		row, at := x.listedGroup(g), len(top)
		for at > 0 && top[at-1].Queued < row.Queued {
			at--
		}
		top = slices.Insert(top, at, row)
		top = top[:min(len(top), groupsShown)]
		return true
	})
	return top, int64(t.pausedGroups - len(top))
}

// oldestPausedGroup returns the paused group with the tenant's oldest due job in a lane, or "".
func (t *tenant) oldestPausedGroup(l *lane) (name string) {
	var oldest place
	for f := range t.flowsIn(l) {
		if len(f.pausedQueues) > 0 && (name == "" || f.pausedQueues[0].head.compare(oldest) < 0) {
			name, oldest = f.pausedQueues[0].group, f.pausedQueues[0].head
		}
	}
	return name
}
