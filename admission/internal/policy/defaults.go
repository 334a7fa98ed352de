package policy

import (
	"cmp"
	"slices"
	"time"
)

// defaultLane is the only lane of a pool that names none.
const defaultLane = "default"

// WithDefaults returns a copy of the pool with defaults filled in, except in tenants' settings, Envoy settings,
// buckets' time zones, lanes' Retry, Retry.MaxAttempts, which depends on the job, and FinishedJobs, which depends on the
// feature level.
func WithDefaults(pool *Pool) *Pool {
	p := *pool
	p.PermitTTL = cmp.Or(p.PermitTTL, 30*time.Second)
	p.MaxPause = cmp.Or(p.MaxPause, 15*time.Minute)
	p.LockMaxActive = cmp.Or(p.LockMaxActive, 1)
	p.DoneRetention = cmp.Or(p.DoneRetention, 24*time.Hour)
	p.DeadRetention = cmp.Or(p.DeadRetention, 7*24*time.Hour)
	p.Retry, p.Limits, p.Events = p.Retry.withDefaults(), p.Limits.WithDefaults(0), p.Events.WithDefaults()
	p.Usage = p.Usage.WithDefaults()
	p.Buckets, p.Lanes, p.Cadences = slices.Clone(p.Buckets), slices.Clone(Lanes(pool)), slices.Clone(p.Cadences)
	for i, b := range p.Buckets {
		if b.Share.Max > 0 {
			p.Buckets[i].Share = b.Share.withDefaults()
		}
	}
	for i, l := range p.Lanes {
		if l.Yield != nil {
			p.Lanes[i].Yield = new(l.Yield.withDefaults())
		}
	}
	for i, c := range p.Cadences {
		p.Cadences[i] = c.withDefaults()
	}
	return &p
}

const defaultRetryBase = time.Second

// defaultAttempts last about 10 hours with the default delays.
const defaultAttempts = 25

// LeastRecurringAttempts is how many of the default attempts an occurrence has even if the next one is due. The next
// occurrence is a retry too, and should not wait behind a delay of an hour.
const LeastRecurringAttempts = 5

func (r Retry) withDefaults() Retry {
	r.Base = cmp.Or(r.Base, defaultRetryBase)
	r.Max = cmp.Or(r.Max, max(time.Hour, r.Base))
	return r
}

// RetryIn returns the retry settings of a lane's jobs: the lane's own, or else the pool's, or else the defaults. MaxAttempts
// stays 0 if neither sets it; see Attempts.
func (p *Pool) RetryIn(l *Lane) Retry {
	pool := p.Retry.withDefaults()
	base := cmp.Or(l.Retry.Base, pool.Base)
	return Retry{MaxAttempts: cmp.Or(l.Retry.MaxAttempts, pool.MaxAttempts), Base: base, Max: cmp.Or(l.Retry.Max, max(pool.Max, base))}
}

// Attempts returns MaxAttempts, or its default.
func (r Retry) Attempts() int32 { return cmp.Or(r.MaxAttempts, defaultAttempts) }

func (c Cadence) withDefaults() Cadence {
	c.Factor = cmp.Or(c.Factor, 2)
	c.Max = cmp.Or(c.Max, max(time.Hour, c.Base))
	return c
}

// WithDefaults returns the limits in force under a memory budget, which is 0 if there is none. The limits on tables that
// grow with a business default to more rows than the budget can hold, so that only memory bounds them. The others bound
// caches, or the work of one log entry.
func (l Limits) WithDefaults(budget int64) Limits {
	largeRows, smallRows := budget/512, budget/128
	entries, tenants := cmp.Or(l.Entries, max(10_000_000, largeRows)), max(100_000, largeRows)
	perTenant := max(entries/10, 1)
	if l.Entries == 0 {
		perTenant = max(perTenant, largeRows)
	}
	return Limits{
		Entries:             entries,
		EntriesPerTenant:    cmp.Or(l.EntriesPerTenant, perTenant),
		Tenants:             cmp.Or(l.Tenants, tenants),
		NewTenantsPerSecond: cmp.Or(l.NewTenantsPerSecond, tenants/100),
		TenantRows:          cmp.Or(l.TenantRows, tenants),
		RequestIDs:          cmp.Or(l.RequestIDs, 1_000_000),
		EndedPermits:        cmp.Or(l.EndedPermits, 100_000),
		Waiting:             cmp.Or(l.Waiting, 10_000),
		WaitingPerTenant:    cmp.Or(l.WaitingPerTenant, 1_000),
		DedupeKeys:          cmp.Or(l.DedupeKeys, max(1_000_000, smallRows)),
		PausedGroups:        cmp.Or(l.PausedGroups, 10_000),
		Shares:              cmp.Or(l.Shares, 10_000),
		Keys:                cmp.Or(l.Keys, max(2_000_000, smallRows)),
	}
}

// WithJobDefaults fills in the limits on jobs and their dedupe keys, for a feature level at which those are packed.
func (l Limits) WithJobDefaults(budget int64) Limits {
	jobs, keys := budget/64, budget/32
	if l.Entries == 0 {
		l.Entries = max(10_000_000, jobs)
		l.EntriesPerTenant = cmp.Or(l.EntriesPerTenant, max(l.Entries/10, jobs))
	}
	l.DedupeKeys = cmp.Or(l.DedupeKeys, max(1_000_000, keys))
	return l
}

func (t TokenShare) withDefaults() TokenShare {
	t.TTL = cmp.Or(t.TTL, 10*time.Second)
	t.IdleReturn = cmp.Or(t.IdleReturn, min(2*time.Second, t.TTL))
	t.OnLoss = cmp.Or(t.OnLoss, OnLossClosed)
	return t
}

func (y Yield) withDefaults() Yield {
	if y.Above != Absent && y.Resume == Absent {
		y.Resume = y.Above / 2
	}
	y.ResumeAge = cmp.Or(y.ResumeAge, y.AboveAge/2)
	return y
}

// WithDefaults returns the limits in force.
func (p Events) WithDefaults() Events {
	return Events{p.Enabled, cmp.Or(p.MaxCount, 100_000), cmp.Or(p.MaxAge, 7*24*time.Hour)}
}
