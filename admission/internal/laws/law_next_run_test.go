package laws

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// A job runs when its last release asked, with the attempt, the occurrence and the place in its order that the form of
// that release promises.
func TestJobsRunWhenTheyAsk(t *testing.T) { checkLaw(t, 200, jobsRunWhenTheyAsk) }

// No occurrence of a recurring job is lost to an outage that ends well before the next is due, or to a one-time Schedule.
func TestOccurrencesOutlastAnOutage(t *testing.T) { checkLaw(t, 60, occurrencesOutlastAnOutage) }

// After a cadence's max is shortened, every job runs within the new one, and they do not all run together.
func TestShortenedCadenceReachesEveryJob(t *testing.T) {
	checkLaw(t, 10, shortenedCadenceReachesEveryJob)
}

// startIdlePool starts a pool that has room for every job, and a worker that gives each claim to handle.
func startIdlePool(t *trial, set func(*admission.PoolPolicy), handle func(*leader, admission.Claim)) *leader {
	w := emptyWorld(t)
	for _, limit := range idleLimits {
		t.option(limit.name, 6, func(r *rand.Rand) { limit.add(r, &w.pool) })
	}
	t.option("batch", 3, func(r *rand.Rand) { w.lane(low).Batch = admission.BatchPolicy{Size: 3, Shared: r.IntN(2) == 0} })
	set(&w.pool)
	l := newLeader(t, w.pool)
	l.onClaims = func(claims []admission.Claim) {
		for _, c := range claims {
			l.atOnce(func() { handle(l, c) })
		}
	}
	l.park(admission.NextDue{MaxItems: 100, Batch: true}, nil)
	return l
}

// disturb restores the state and edits the policy at some time before end.
func (l *leader) disturb(end time.Duration) {
	at := func(r *rand.Rand) time.Duration { return time.Duration(r.Int64N(int64(end))) }
	l.trial.option("restore", 2, func(r *rand.Rand) { l.after(at(r), l.restore) })
	l.trial.option("edit", 2, func(r *rand.Rand) {
		l.after(at(r), func() { l.edit(func(p *admission.PoolPolicy) { pick(r, idleLimits...).add(r, p) }) })
	})
}

func (l *leader) schedule(jobs ...admission.JobSpec) []admission.ScheduledJob {
	result := l.log(&admission.Schedule{Pool: poolName, Jobs: jobs}).(*admission.ScheduleResult)
	l.must(result.Err)
	return result.Jobs
}

// expectedRun is what a job's next claim must be. Only a retry has a range of times.
type expectedRun struct {
	from, until, dueAt admission.Wall
	attempt            int32
}

func (want expectedRun) check(now admission.Wall, c admission.Claim) error {
	if now < want.from || now > want.until.Add(tickInterval) || c.DueAt != want.dueAt || c.Attempt != want.attempt {
		return fmt.Errorf("attempt %d, due at %v, ran at %v; want attempt %d, due at %v, from %v to %v",
			c.Attempt, c.DueAt.Sub(epoch), now.Sub(epoch), want.attempt, want.dueAt.Sub(epoch), want.from.Sub(epoch), want.until.Sub(epoch))
	}
	return nil
}

func jobsRunWhenTheyAsk(t *trial) error {
	const runs, every, retry = 12, time.Hour, 2 * time.Second
	spec := admission.JobSpec{Tenant: "ann", Key: "job", Relative: true}
	switch t.kind = pick(t, "one-time", "recurring", "ordered"); t.kind {
	case "recurring":
		spec.Every, spec.CatchUpLatest = every, t.IntN(2) == 0
	case "ordered":
		spec.LockKey, spec.Ordered = "lock", true
	}
	var breaches []error
	want, ran, wasDone := expectedRun{epoch, epoch, epoch, 1}, 0, false
	setRetry := func(p *admission.PoolPolicy) { p.Retry = admission.RetryPolicy{Base: retry, Max: retry} }
	l := startIdlePool(t, setRetry, func(l *leader, c admission.Claim) {
		op, now := release(c.Permit.Token, admission.OutcomeDone), l.wall()
		if c.Key != spec.Key {
			if !wasDone {
				breaches = append(breaches, errors.New("the next job of the order ran before this one was done"))
			}
			l.log(op)
			return
		}
		breaches = append(breaches, want.check(now, c))
		delay := time.Duration(1+t.IntN(240)) * time.Second
		next := now.Add(delay)
		if op.NextRunIn = delay; t.IntN(2) == 0 {
			op.NextRunIn, op.NextRunAt = 0, next
		}
		step := pick(t, "snooze", "snooze", "again", "fail", "done")
		if ran++; ran >= runs {
			step = pick(t, "snooze", "again")
			l.log(admission.Unschedule{Pool: poolName, Tenant: spec.Tenant, Key: spec.Key})
			wasDone = true
		} else if step != "fail" && step != "done" && t.IntN(4) == 0 {
			l.log(&admission.RunNow{Pool: poolName, Tenant: spec.Tenant, Key: spec.Key})
			next = now
			t.note("%v  RunNow", l.now)
		}
		t.note("%v  %s, %v", l.now, step, delay)
		switch {
		case step == "snooze":
			op.Outcome, want.from, want.until = admission.OutcomeSnoozed, next, next
		case step == "again" && next == now && spec.Every > 0: // an extra occurrence, which the law does not follow
			ran, wasDone = runs, true
			l.log(admission.Unschedule{Pool: poolName, Tenant: spec.Tenant, Key: spec.Key})
		case step == "again" && spec.Every == 0 && next != now && t.IntN(4) == 0:
			op.NextRunIn, op.NextRunAt = 0, now.Add(-delay)
			want, wasDone = expectedRun{now, now, op.NextRunAt, 1}, true
		case step == "again":
			want, wasDone = expectedRun{next, next, next, 1}, true
		case step == "done" && spec.Every > 0:
			next = want.dueAt.Add(every)
			op.NextRunIn, op.NextRunAt, want = 0, 0, expectedRun{next, next, next, 1}
		default:
			op.Outcome, op.NextRunIn, op.NextRunAt = admission.OutcomeFailed, 0, 0
			want = expectedRun{now.Add(retry / 2), now.Add(retry), want.dueAt, want.attempt + 1}
		}
		change := func() { // a deploy that adds a field moves no run
			if spec.Every > 0 && ran < runs && t.IntN(4) == 0 {
				spec.MaxHold += time.Hour
				l.schedule(spec)
			}
		}
		change()
		l.must(l.log(op).(*admission.ReleaseResult).Err)
		l.atOnce(change)
	})
	l.schedule(spec)
	if successor := spec; spec.Ordered {
		successor.Key = "successor"
		l.schedule(successor)
	}
	l.disturb(10 * time.Minute)
	if l.runUntil((runs + 1) * every); ran != runs {
		breaches = append(breaches, fmt.Errorf("the job ran %d times, and was cancelled in run %d", ran, runs))
	}
	return errors.Join(breaches...)
}

func occurrencesOutlastAnOutage(t *trial) error {
	const occurrences = 4
	spec := admission.JobSpec{Tenant: "ann", Key: "job", Relative: true, Every: pick(t, 10*time.Minute, time.Hour, 24*time.Hour), CatchUpLatest: t.IntN(2) == 0}
	// A retry can come twice as long after the due time as the failure before it, and 25 attempts last six hours at least.
	outage := time.Duration(t.Int64N(int64(min(spec.Every/4, 6*time.Hour))))
	t.note("every %v, with an outage of %v", spec.Every, outage)
	var finished []time.Duration
	var breach error
	l := startIdlePool(t, func(*admission.PoolPolicy) {}, func(l *leader, c admission.Claim) {
		if breach != nil { // its reruns would never end
			return
		}
		op := release(c.Permit.Token, admission.OutcomeFailed)
		if l.now%spec.Every >= outage {
			op.Outcome, finished = admission.OutcomeDone, append(finished, c.DueAt.Sub(epoch))
		}
		once := func() {
			if l.schedule(admission.JobSpec{Tenant: spec.Tenant, Key: spec.Key, Relative: true})[0].Err == nil {
				breach = errors.New("a one-time Schedule of its key was accepted")
			}
		}
		once()
		l.log(op)
		once()
	})
	l.schedule(spec)
	l.disturb(occurrences * spec.Every)
	l.runUntil(occurrences*spec.Every - 1)
	if want := []time.Duration{0, spec.Every, 2 * spec.Every, 3 * spec.Every}; breach == nil && !slices.Equal(finished, want) {
		return fmt.Errorf("the occurrences %v were done, want %v", finished, want)
	}
	return breach
}

func shortenedCadenceReachesEveryJob(t *trial) error {
	const editAt, newMax = time.Hour, 10 * time.Minute
	jobs := make([]admission.JobSpec, pick(t, 100, 600)) // the larger number takes several log entries to reach
	for i := range jobs {
		jobs[i] = admission.JobSpec{Tenant: fmt.Sprint("t", i%7), Key: strconv.Itoa(i), Relative: true, Cadence: "cold"}
	}
	cadence := func(base, most time.Duration) func(*admission.PoolPolicy) {
		return func(p *admission.PoolPolicy) {
			p.Cadences = []admission.CadencePolicy{{Name: "cold", Base: base, Max: most}}
		}
	}
	ran, inFifth := map[string]bool{}, map[time.Duration]int{}
	l := startIdlePool(t, cadence(6*time.Hour, 48*time.Hour), func(l *leader, c admission.Claim) {
		if l.now >= editAt && !ran[c.Key] {
			ran[c.Key] = true
			inFifth[(l.now-editAt)/(newMax/5)]++
		}
		l.log(release(c.Permit.Token, admission.OutcomeDone))
	})
	l.schedule(jobs...)
	l.after(editAt, func() {
		l.edit(cadence(newMax/2, newMax))
		t.option("restore during the sweep", 2, func(*rand.Rand) { l.restore() })
	})
	l.runUntil(editAt + newMax + time.Second)
	if len(ran) != len(jobs) {
		return fmt.Errorf("%d of %d jobs ran within the new max", len(ran), len(jobs))
	}
	for fifth, n := range inFifth {
		if n > len(jobs)*2/5 {
			return fmt.Errorf("%d of %d jobs ran in fifth %d of the new max", n, len(jobs), fifth)
		}
	}
	return nil
}
