package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// This file reports the status of pools, lanes and POOL buckets, and the usage of a pool's limits.

// PoolHealth is the status of one pool.
type PoolHealth struct {
	Pool string
	// MaxActive is the pool's max_active, or 0 if it has no cap.
	MaxActive int64
	Active    int64
	Lanes     []LaneHealth
	Buckets   []BucketHealth
	Tenants   int64
	Jobs      int64
	Dead      int64
	// Waiting counts the queued requests.
	Waiting int64
	// Swept counts the dead letters dropped for their age or number.
	Swept int64
	// Skipped counts the scheduled runs of recurring jobs that were missed and not caught up on.
	Skipped int64
	// Expired counts the permits that expired, were revoked, or were released with StopMaxHold.
	Expired int64
	// Debt is the number of permits above MaxActive. TenantDebt is the total above the tenants' caps.
	Debt, TenantDebt int64
	Held             []HeldTotal
	// Draining means that the pool was removed from the policy, and is deleted once it is empty.
	Draining bool
	// StoppingDead counts the ordered dead letters that block their successors; see stop_at_dead_letter.
	StoppingDead int64
	// SealedAt is the PoolMove.SealedAt of the pool's last move, on this cluster or on the one that it came from.
	SealedAt Wall
}

// LaneHealth is the status of one lane.
type LaneHealth struct {
	LaneState
	Active int64
	// Entitled and Borrowed count the active permits within and beyond their tenant's preferred_active now. Shared calls
	// have no tenant, and are in neither.
	Entitled, Borrowed int64
	// ReclaimWait counts the tenants that are below their preferred_active, but wait because no slot is free, or
	// for a worker while borrowers run jobs. A tenant counts once for each track in which it waits.
	ReclaimWait int64
	// ReclaimAge is how long the oldest work of those tenants has been due or waiting. Reported demand has no age.
	ReclaimAge time.Duration
	Waiting    int64
	Paused     bool
	Draining   bool // as in PoolHealth
	// Retrying counts the queued jobs that have failed or been throttled, whether or not their retry is due.
	// RetryingAge is how long ago the oldest of them was first due.
	Retrying    int64
	RetryingAge time.Duration
}

// BucketHealth is the status of one bucket.
type BucketHealth struct {
	Bucket   string
	Level    int64
	Capacity int64
	Paused   bool
	// PausedFor is the time until a provider's pause ends, or Absent.
	PausedFor time.Duration
	// Lent is the number of leased tokens that clients, sidecars and nodes hold.
	Lent int64
	// Blocked means that the policy or an override blocks the bucket. Paused is then true as well.
	Blocked bool
	// Concurrent means that this is a concurrent bucket: the tokens missing from Level are held by live permits.
	Concurrent bool
	Adaptive   AdaptiveLimit
	// Money means that the amounts are millionths of a currency unit.
	Money bool
}

func bucketHealth(b *limit.Bucket, now Instant) BucketHealth {
	h := BucketHealth{
		Bucket: b.Name(), Level: b.Available(), Capacity: b.Capacity(), Lent: b.Lent(), Concurrent: b.Concurrent(), Money: b.Money(),
		Paused: b.Numbers().Blocked || b.Paused(), PausedFor: Absent, Blocked: b.Numbers().Blocked, Adaptive: adaptiveLimit(b, now),
	}
	if b.Paused() {
		h.PausedFor = untilMillis(now, b.PausedUntil())
	}
	return h
}

// Health returns the status of the named pool, or of every pool in policy order if the name is empty. Draining pools
// come last. Pools that are unknown, or sealed for a move, are omitted.
func (s *State) Health(at Instant, w Wall, pool string) []PoolHealth {
	var rows []PoolHealth
	for _, p := range s.pools.list {
		if p.move < MoveSealed && (pool == "" || pool == p.name) {
			rows = append(rows, s.poolHealth(p, max(at, s.t), w))
		}
	}
	return rows
}

func (s *State) poolHealth(p *pool, at Instant, w Wall) PoolHealth {
	v := s.shedView(p, at, w)
	h := PoolHealth{
		Pool: p.name, MaxActive: p.caps.Max(), Active: p.active.Total(), Waiting: p.waiting, Tenants: int64(p.tenants.Len()),
		Jobs: p.jobs - int64(p.deadLetters.Len()), Dead: int64(p.deadLetters.Len()), Swept: p.swept, Skipped: p.skipped, Held: v.totals(),
		Expired: p.expired, TenantDebt: p.debt, Draining: p.draining, StoppingDead: int64(p.deadLetters.Len() - p.expiringDead.Len()),
		SealedAt: p.sealedAt,
	}
	h.Debt = p.caps.Debt(&p.active)
	for _, l := range p.lanes {
		lh := LaneHealth{
			LaneState: l.state(w), Active: p.active.In(l.rank), Waiting: l.waiters, Paused: l.stopped(), Draining: l.draining,
			Entitled: l.classSlots[entitled], Borrowed: l.classSlots[borrowing], ReclaimWait: l.reclaimWait(at),
		}
		lh.Retrying, lh.RetryingAge = l.retrying.status(w)
		if lh.ReclaimWait > 0 {
			lh.ReclaimAge = oldestAge(l.entitled, w)
		}
		h.Lanes = append(h.Lanes, lh)
	}
	for b := range p.buckets.View(at).All(limit.PoolScope) {
		h.Buckets = append(h.Buckets, bucketHealth(&b, at))
	}
	return h
}

// reclaimWait returns LaneHealth.ReclaimWait. Borrowers in higher lanes do not count, since they go first anyway.
func (l *lane) reclaimWait(now Instant) (tenants int64) {
	lent := slices.ContainsFunc(l.pool.lanes[l.rank:], func(o *lane) bool { return o.claims > 0 && o.classSlots[borrowing] > 0 })
	for _, tr := range l.busy {
		switch {
		case !l.slotFree():
			tenants += tr.open[entitled].slot
		case lent && tr.sharedReason(entitled, false, sharedLimits, now) == ReasonNone:
			tenants += tr.open[entitled].jobs
		}
	}
	return tenants
}

// LimitUse is the usage of one of a pool's limits.
type LimitUse struct {
	// Limit is the name of the field under limits in the policy, or usage.rows_per_day.
	Limit string
	// Used is the current usage. For a per-tenant limit, it is the highest usage of any tenant. Where Schedule has a
	// separate table under the same limit, it is the size of the fuller table.
	Used, Capacity int64
}

// Limits returns the usage of a pool's limits, or nil for an unknown pool.
func (s *State) Limits(at Instant, pool string) []LimitUse {
	p := s.pools.byName(pool)
	if p == nil {
		return nil
	}
	fresh := p.newTenants.At(max(at, s.t))
	all := []LimitUse{
		{"entries", p.jobs, p.limits.Entries},
		{"entries_per_tenant", p.mostJobs.most, p.limits.EntriesPerTenant},
		{"tenants", p.unconfigured, p.limits.Tenants},
		{"new_tenants_per_second", fresh.Capacity() - fresh.Available(), p.limits.NewTenantsPerSecond},
		{"tenant_rows", int64(len(p.runtimeOverrides)), p.limits.TenantRows},
		{"request_ids", int64(max(p.seen.Requests(), p.seen.Schedules.Len())), p.limits.RequestIDs},
		{"ended_permits", int64(p.ended.Len()), p.limits.EndedPermits},
		{"waiting", p.waiting, p.limits.Waiting},
		{"waiting_per_tenant", p.mostWaiting.most, p.limits.WaitingPerTenant},
		{"dedupe_keys", max(int64(p.dedupeKeys.Len()), p.seen.DedupeKeys.Total()), p.limits.DedupeKeys},
		{"paused_groups", p.pausedGroups.Total(), p.limits.PausedGroups},
		{"shares", int64(p.shares.Len()), p.limits.Shares},
	}
	if p.usage.Enabled() {
		all = append(all, LimitUse{"usage.rows_per_day", min(p.usage.RowsToday(), p.usage.Policy().RowsPerDay), p.usage.Policy().RowsPerDay})
	}
	if p.buckets.Len(ScopeKey) == 0 {
		return all
	}
	return append(all, LimitUse{"keys", p.buckets.MostKeys(), p.limits.Keys})
}
