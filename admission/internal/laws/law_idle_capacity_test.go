package laws

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// A job that fits is held only for a higher lane, or for work behind young permits. So one permit idles capacity for at
// most as long as that work had waited when the permit began, plus two minutes. Large jobs still start, and lower lanes
// pass nobody.
func TestIdleCapacityIsBounded(t *testing.T) { checkLaw(t, 12, idleCapacityIsBounded) }

const (
	// Jobs arrive for jobsArrive, and all have started by jobsEnd.
	jobsArrive, jobsEnd = 3 * longestJob, 8 * longestJob
	drainGrace          = 2 * time.Minute
	lookEvery           = 10 * time.Second
)

func idleCapacityIsBounded(t *trial) (err error) {
	m := pick(t, weightedJobs, weightedJobs, jobsWithTwoKeys)(t)
	m.addEvents()
	m.noteWorld()
	r := m.start()
	r.onStart = func(j *job) {
		r.atOnce(func() { err = cmp.Or(err, r.checkPriority(j)) }) // after the other grants of its log entry
	}
	var held []*job
	for at := lookEvery; at < jobsEnd && err == nil && !t.dryRun && (at < jobsArrive || len(r.waiting) > 0); at += lookEvery {
		r.runUntil(at)
		before := held
		held = r.heldWithoutCause()
		if i := slices.IndexFunc(held, func(j *job) bool { return slices.Contains(before, j) }); i >= 0 {
			err = cmp.Or(err, fmt.Errorf("at %v, %v fits and is held without cause; in line: %v", at, held[i], r.inLine()))
		}
	}
	for _, j := range m.jobs[:min(len(m.jobs), 3)] {
		t.note("%v started at %v, for %v", j, j.started.Round(time.Second), j.work)
	}
	if large := m.jobs[1]; err == nil && !t.dryRun && (large.started == 0 || large.started > large.arrives+2*longestJob) {
		return fmt.Errorf("%v started at %v, long after the job in its way had ended", large, large.started)
	}
	if err == nil && len(r.waiting) > 0 {
		return fmt.Errorf("%v never started", r.waiting[0])
	}
	return err
}

// heldWithoutCause returns the jobs in line that fit, and that no chain of shared limits links to a job that may hold them.
func (r *jobRun) heldWithoutCause() []*job {
	var held, blocked []*job
	for _, j := range r.inLine() {
		if r.fits(j) {
			held = append(held, j)
		} else {
			blocked = append(blocked, j)
		}
	}
	for ; len(blocked) > 0; blocked = blocked[1:] {
		j := blocked[0]
		mayKeep := true
		if o := r.inTheWay(j); o != nil {
			mayKeep = r.now <= o.started+(o.started-j.arrives)+drainGrace
		}
		held = slices.DeleteFunc(held, func(o *job) bool {
			holds := j.sharesWith(o) && (j.lane == o.lane && mayKeep || j.lane == high && o.lane == low)
			if holds {
				blocked = append(blocked, o)
			}
			return holds
		})
	}
	return held
}

// checkPriority is for shared buckets, which all jobs take from.
func (r *jobRun) checkPriority(starts *job) error {
	for _, j := range r.waiting {
		if r.inOrder && starts.lane == low && j.lane == high && r.now > j.arrives+time.Second {
			return fmt.Errorf("at %v, %v passed %v", r.now, starts, j)
		}
	}
	return nil
}

// weightedJobs has small jobs of two tenants that keep a pool busy, a very long one, and large ones that it is in the way of.
func weightedJobs(t *trial) *jobMix {
	m := newJobMix(t)
	m.inOrder = true
	meters := pick(t, []string{"gpu"}, []string{"gpu", "cpu"}, []string{"cpu", "gpu"})
	for _, meter := range meters {
		m.capacity[meter] = 8
		m.pool.Buckets = append(m.pool.Buckets, admission.BucketPolicy{Name: meter, Scope: admission.ScopePool, Capacity: 8, Concurrent: true, Meter: meter})
	}
	modes := map[string]mode{}
	add := func(tenant, lane string, gpus int64, at, work time.Duration) {
		modes[tenant] = cmp.Or(modes[tenant], pick(t, queuedModes...))
		needs := map[string]int64{"gpu": gpus}
		if len(meters) > 1 {
			needs["cpu"] = pick[int64](t, 1, 1, gpus, min(2*gpus, 8))
		}
		m.jobs = append(m.jobs, &job{tenant: tenant, lane: lane, mode: modes[tenant], needs: needs, costs: needs, arrives: at, work: work})
	}
	largeLane, smallLanes := pick(t, low, low, high), map[string]string{"ann": pick(t, low, low, high), "bob": low}
	if largeLane == low { // a higher lane could starve it
		smallLanes["ann"] = low
	}
	add("long", low, 1, 0, longestJob)
	add(pick(t, "large", "long"), largeLane, 8, pick(t, time.Second, 5*time.Minute), m.length(time.Minute))
	m.arrivals(pick(t, longestJob/2, longestJob/10), jobsArrive, func(at time.Duration) {
		add(pick(t, "cat", "dan", "eve"), largeLane, pick[int64](t, 2, 3, 4), at, m.length(time.Minute))
	})
	longest := pick(t, time.Minute, 5*time.Minute)
	m.arrivals(longest/10, jobsArrive, func(at time.Duration) {
		tenant := pick(t, "ann", "bob")
		add(tenant, smallLanes[tenant], 1, at, m.length(longest))
	})
	t.kind = fmt.Sprintf("weighted jobs for %v, the large ones in lane %s", meters, largeLane)
	return m
}

// jobsWithTwoKeys has one job at a time for each host and each account, and a very long one that holds one of each.
func jobsWithTwoKeys(t *trial) *jobMix {
	m := newJobMix(t)
	for _, key := range pick(t, []string{"host", "account"}, []string{"account", "host"}) {
		m.pool.Buckets = append(m.pool.Buckets, admission.BucketPolicy{Name: key, Scope: admission.ScopeKey, Key: key, Capacity: 1, PerPermit: true, Concurrent: true})
	}
	modes := pick(t, []mode{due}, []mode{wait}, queuedModes)
	add := func(host, account int, at, work time.Duration) {
		h, a := fmt.Sprint("h", host), fmt.Sprint("a", account)
		m.capacity[h], m.capacity[a] = 1, 1
		m.jobs = append(m.jobs, &job{
			tenant: "app", lane: low, mode: pick(t, modes...), needs: map[string]int64{h: 1, a: 1},
			keys: map[string]string{"host": h, "account": a, "unread": fmt.Sprint(len(m.jobs))}, arrives: at, work: work,
		})
	}
	add(0, 0, 0, longestJob)
	add(1, 0, time.Second, shortestJob)
	m.arrivals(20*time.Second, longestJob*3/2, func(at time.Duration) { add(t.IntN(5), t.IntN(6), at, m.length(time.Minute)) })
	t.kind = fmt.Sprintf("two keys, %v", modes)
	return m
}

// addEvents adds what must not change the outcome, while the long job runs.
func (m *jobMix) addEvents() {
	during := func(r *rand.Rand) time.Duration { return time.Duration(r.Int64N(int64(longestJob))) }
	m.option("a restore", 2, func(r *rand.Rand) {
		m.steps = append(m.steps, step{during(r), "restore a snapshot", (*leader).restore})
	})
	m.option("a policy edit", 2, func(r *rand.Rand) {
		m.steps = append(m.steps, step{during(r), "add an idle bucket", func(l *leader) {
			l.edit(func(p *admission.PoolPolicy) {
				p.Buckets = append(p.Buckets, admission.BucketPolicy{
					Name: "added", Scope: admission.ScopeKey, Key: "unread", Capacity: manyTokens, Refill: manyTokens, Period: time.Second,
					Categories: admission.NewNames(categories[low]),
				})
			})
		}})
	})
	m.option("a window", 3, func(r *rand.Rand) {
		m.pool.Buckets = append(m.pool.Buckets, admission.BucketPolicy{
			Name: "window", Scope: pick(r, admission.ScopePool, admission.ScopeTenant), Capacity: manyTokens, Calendar: drawCalendar(r),
		})
	})
	m.option("protect", 4, func(*rand.Rand) { m.pool.Fairness.Protect = true })
}
