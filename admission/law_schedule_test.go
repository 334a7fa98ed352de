package admission

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/internal/dev/seeds"
)

// This file has the laws of Schedule and of recurring entries. They are based on what producers and
// workers observe.

func eachScheduleSeed(t *testing.T, test func(*testing.T, *rand.Rand)) {
	for seed := range seeds.Range(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { test(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

// Each job runs exactly once, however its request is split, cut short, shed and retried.
func TestRetriedSchedulesRunEachJobOnce(t *testing.T) {
	eachScheduleSeed(t, func(t *testing.T, r *rand.Rand) {
		s := tell(t, PoolPolicy{Limits: LimitsPolicy{EntriesPerTenant: 6}})
		runs := map[string]int{}
		work := func(n int) {
			for _, c := range s.poll(n) {
				runs[c.Key]++
				s.release(c.Permit.Token)
			}
		}
		requests := make([]Schedule, 5)
		for i := range requests {
			requests[i] = Schedule{Pool: "p", RequestID: fmt.Sprint(i)}
			for k := range 6 {
				requests[i].Jobs = append(requests[i].Jobs, in(0, "a", fmt.Sprint(i, "-", k)))
			}
		}
		for range 20 {
			for _, part := range requests[r.IntN(5)].Split(func(e []JobSpec, from int) int { return from + 1 + r.IntN(len(e)-from) }) {
				if r.IntN(3) > 0 {
					s.do(part)
				}
			}
			work(1 + r.IntN(2))
			s.wait(25 * time.Second)
			s.State = restored(t, s.State)
		}
		work(6)
		for _, op := range requests {
			s.do(&op)
			work(6)
			for _, e := range op.Jobs {
				want(t, "runs of "+e.Key, runs[e.Key], 1)
			}
		}
	})
}

// A run starts after every Schedule, and no run is cancelled or overlaps another.
func TestRerunsAreNeitherLostNorConcurrent(t *testing.T) {
	eachScheduleSeed(t, func(t *testing.T, r *rand.Rand) {
		s := tell(t, PoolPolicy{PermitTTL: time.Minute, Retry: RetryPolicy{MaxAttempts: 1, Base: time.Millisecond, Max: time.Millisecond}})
		var running []Claim
		owed := "" // the group of the latest Schedule that no run has followed
		for range 150 {
			switch step := r.IntN(7); {
			case step < 2:
				owed = fmt.Sprint(r.IntN(2))
				s.plan(JobSpec{Tenant: "a", Key: "k", Group: owed})
			case step < 4:
				s.wait(time.Millisecond) // the backoff after failed runs
				claims := s.poll(2)
				want(t, "a run starts", len(claims) == 1, owed != "" && running == nil)
				if len(claims) > 0 {
					want(t, "group", claims[0].Group, owed)
					running, owed = claims, ""
				}
			case step == 4 && running != nil:
				outcome := []Outcome{OutcomeDone, OutcomeFailed, OutcomeDead}[r.IntN(3)]
				want(t, "release", s.release(running[0].Permit.Token, with(outcome)).Result, LeaseReleased)
				running = nil
			case step == 5:
				s.wait(time.Minute)
				running = nil
			default:
				s.State = restored(t, s.State)
			}
		}
	})
}

// A dedupe key runs unless it is running or finished within done_retention.
func TestDedupeRunsOncePerRetention(t *testing.T) {
	eachScheduleSeed(t, func(t *testing.T, r *rand.Rand) {
		const retention = 5 // minutes
		s := tell(t, PoolPolicy{PermitTTL: time.Hour, DoneRetention: retention * time.Minute})
		running, freeAt := map[string]Token{}, map[string]int{}
		for minute := range 50 {
			tenant := fmt.Sprint(r.IntN(2))
			token, busy := running[tenant]
			s.plan(JobSpec{Tenant: tenant, Key: "k", Group: fmt.Sprint(r.IntN(2)), Dedupe: true})
			claims := s.poll(2)
			want(t, "a run starts", len(claims) == 1, !busy && minute >= freeAt[tenant])
			if len(claims) > 0 {
				running[tenant] = claims[0].Permit.Token
			} else if busy {
				want(t, "release", s.release(token).Result, LeaseReleased)
				delete(running, tenant)
				freeAt[tenant] = minute + retention
			}
			s.wait(time.Minute)
			s.State = restored(t, s.State)
		}
	})
}

// More keys expire at once than one log entry removes.
func TestDedupeExpiresBeforeCleanup(t *testing.T) {
	s := tell(t, PoolPolicy{DoneRetention: time.Hour})
	s.quick = true
	var last JobSpec
	for i := range 5 * forgetBatch {
		last = JobSpec{Tenant: "a", Key: fmt.Sprint(i), Dedupe: true}
		s.plan(last)
		s.release(s.poll(1)[0].Permit.Token)
	}
	s.wait(time.Hour)
	if got := s.plan(last); !slices.Equal(got, []ScheduledJob{{Status: Scheduled}}) {
		t.Fatalf("after done_retention: %+v", got)
	}
	s.release(s.poll(1)[0].Permit.Token)
	s.wait(time.Second)
	want(t, "after the second run", s.plan(last)[0].Status, ScheduleDuplicate)
}

// rhythm models when an entry recurs, from its spec and its claims.
type rhythm struct {
	every   time.Duration
	cadence CadencePolicy
	// left counts the boundaries to deliver before the grid is measured again, including the
	// current one. lost counts those that are skipped after them.
	left, lost int64
	misses     int
	// resume is the boundary that follows an extra occurrence.
	resume Wall
	// advanced is how far RunNow has moved the occurrences of a catch-up, which still ends on the grid.
	advanced time.Duration
}

func (r *rhythm) recurs() bool { return r.every > 0 || r.cadence.Name != "" }

// rhythmOf returns the recurrence of a spec under the policy.
func rhythmOf(p *PoolPolicy, spec JobSpec) rhythm {
	r := rhythm{every: spec.Every}
	for _, c := range p.Cadences {
		if c.Name == spec.Cadence {
			r.cadence = c
			r.cadence.Factor, r.cadence.Max = cmp.Or(c.Factor, 2), cmp.Or(c.Max, time.Hour)
		}
	}
	return r
}

// claimed records the claim of a boundary. It returns whether more boundaries must be caught up,
// and how many this claim skips.
func (r *rhythm) claimed(boundary, now Wall) (catchUp bool, lost int64) {
	if r.every > 0 && r.left == 0 {
		for at := boundary; at <= now; at = at.Add(r.every) {
			if r.left < 64 {
				r.left++
			} else {
				r.lost++
			}
		}
		if lost = r.lost; r.left == 1 {
			r.left = 0 // nothing to catch up, so a retry measures again
		}
	}
	return r.left > 1, lost
}

// next ends an occurrence and returns when the next one is due.
func (r *rhythm) next(first Wall, hit bool, at Wall) Wall {
	if r.resume != 0 {
		first, r.resume, r.left = r.resume, 0, 0
		return first
	}
	if r.every > 0 {
		first = first.Add(r.every)
		if r.left = max(r.left-1, 0); r.left == 0 {
			first = first.Add(time.Duration(r.lost)*r.every + r.advanced)
			r.lost, r.advanced = 0, 0
		}
		return first
	}
	if r.misses++; hit {
		r.misses = 0
	}
	delay := r.cadence.Base
	for range r.misses {
		delay = min(delay*time.Duration(r.cadence.Factor), r.cadence.Max)
	}
	return at.Add(delay)
}

// grids is the law that workers claim the boundaries of a fixed grid in order, never again once one
// is done or dead, and that a boundary that is never delivered is counted as skipped.
type grids struct {
	grids   map[[3]string]*grid
	claims  map[Token]*grid
	missing map[*pool]int64
	// ranNow has the times of RunNow operations, at which a grid may have an extra occurrence.
	ranNow []Wall
}

type grid struct {
	every  time.Duration
	anchor Wall
	// last is the latest boundary delivered, if came is set. over is set once it must not be
	// delivered again.
	last       Wall
	came, over bool
	// catchUp means that more boundaries were overdue when last was delivered.
	catchUp bool
	// rerun means that the entry was scheduled during a claim. The law lives checks what follows.
	rerun bool
}

func (l *grids) see(h *history, e Entry, results []Result) {
	if l.grids == nil {
		l.grids, l.claims, l.missing = map[[3]string]*grid{}, map[Token]*grid{}, map[*pool]int64{}
	}
	for i, op := range e.Ops {
		if op, ok := op.(*Release); ok && results[i].(*ReleaseResult).Result == LeaseReleased && results[i].(*ReleaseResult).Err == nil {
			if g := l.claims[op.Token]; g != nil {
				g.over = op.Outcome == OutcomeDone || op.Outcome == OutcomeDead
			}
		}
	}
	for i, op := range e.Ops {
		if _, ok := op.(*RunNow); ok {
			l.ranNow = append(l.ranNow, h.w)
		}
		op, ok := op.(*Schedule)
		if !ok {
			continue
		}
		for k, row := range results[i].(*ScheduleResult).Jobs {
			switch key := [3]string{op.Pool, op.Jobs[k].Tenant, op.Jobs[k].Key}; {
			case row.Status == ScheduleRerun:
				l.grids[key] = &grid{rerun: true}
			case row.Status == Scheduled, row.Status == ScheduleReplaced && !l.grids[key].rerun:
				l.grids[key] = h.grid(op.Jobs[k])
			}
		}
	}
	for i, op := range e.Ops {
		if r, ok := results[i].(*NextDueResult); ok && !r.Replayed {
			for _, c := range r.Claims {
				if h.permits.lookup(c.Permit.Token).occurrence() == 0 { // redriven occurrences repeat a boundary
					l.claim(h, op.(*NextDue).Pool, c)
				}
			}
		}
	}
	for _, p := range h.pools.list {
		if l.missing[p] > p.skipped {
			h.Errorf("pool %s: %d boundaries never came, %d are counted", p.name, l.missing[p], p.skipped)
		}
	}
}

func (h *history) grid(spec JobSpec) *grid {
	g := &grid{every: spec.Every, anchor: spec.DueAt}
	if spec.Relative {
		g.anchor = h.w.Add(spec.DueIn)
	}
	return g
}

func (l *grids) claim(h *history, pool string, c Claim) {
	g := l.grids[[3]string{pool, c.Permit.Tenant, c.Key}]
	if g.every == 0 {
		return
	}
	early := c.DueAt < g.anchor || g.came && c.DueAt < g.last.Add(g.every)
	moved := func(ranAt Wall) bool { // see rhythm.advanced for a catch-up
		return c.DueAt == ranAt || g.catchUp && c.DueAt > ranAt && c.DueAt.Sub(ranAt)%g.every == 0
	}
	if slices.ContainsFunc(l.ranNow, moved) && (early || c.DueAt.Sub(g.anchor)%g.every != 0) {
		return
	}
	where := "grid of " + c.Key
	want(h, where+": distance from its anchor", c.DueAt.Sub(g.anchor)%g.every, 0)
	switch next := g.last.Add(g.every); {
	case !g.came:
		want(h, where+": the first", c.DueAt, g.anchor)
	case c.DueAt == g.last:
		want(h, where+": comes again after its end", g.over, false)
	case c.DueAt < next:
		h.Errorf("%s: %d came after %d", where, c.DueAt, g.last)
	default:
		l.missing[h.pools.byName(pool)] += int64(c.DueAt.Sub(next) / g.every)
	}
	g.came, g.over, g.last, g.catchUp = true, false, c.DueAt, c.CatchUp
	l.claims[c.Permit.Token] = g
}
