package laws

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/mark"
)

// This file measures what the manual says about min_share.

// The shares are of the whole supply, so the sum also shows that nothing idles.
func TestThreeLanesGetTheirShares(t *testing.T) {
	mark.Slow(t, "plays many hours")
	const s = time.Second
	mixes := map[string][]laneLoad{
		"large bulk":   {{"top", 0, s, 20, 0}, {"mid", 30, 4 * s, 60, 0}, {"low", 10, 20 * s, 200, 0}},
		"small bulk":   {{"top", 0, 20 * s, 200, 0}, {"mid", 30, 4 * s, 60, 0}, {"low", 10, s, 20, 0}},
		"misestimated": {{"top", 0, s, 60, 150}, {"mid", 30, 2 * s, 60, 0}, {"low", 10, s, 200, 25}},
	}
	eachLimit(t, sharedLimits, func(t *testing.T, limit sharedLimit, m mode) {
		for name, lanes := range mixes {
			if name == "misestimated" && (!limit.isRate() || limit.bucket.AllTenants) { // a value's share is of the estimates
				continue
			}
			t.Run(name, func(t *testing.T) {
				r := newShareRun(limit, m, lanes...)
				r.flood(lanes...)
				r.runUntil(2 * time.Minute)
				d := 20 * time.Minute
				if limit.supply() == 1 { // so that one job of 20 s is well below a point
					d *= 6
				}
				got := r.measure(limit, d)
				got["all"] = got["top"] + got["mid"] + got["low"]
				if b := limit.bucket; b.Sliding || b.Calendar.Window != 0 {
					// These lose the tokens that a large job waits with, in any pool. So the shares are of what is used.
					largest := slices.MaxFunc(lanes, func(a, b laneLoad) int { return int(a.cost - b.cost) })
					largest.share = 0
					alone := newShareRun(limit, m, largest)
					alone.flood(largest)
					alone.runUntil(2 * time.Minute)
					if least := alone.measure(limit, d)[largest.name]; got["all"] < least-1 {
						t.Errorf("the lanes used %.1f%%, and their largest jobs alone %.1f%%", got["all"], least)
					}
					all := got["all"]
					for lane := range got {
						got[lane] *= 100 / all
					}
				}
				wantShares(t, got, service{"top": 60, "mid": 30, "low": 10, "all": 100})
			})
		}
	})
}

var urgentLoad, bulkLoad = laneLoad{high, 0, time.Second, 20, 0}, laneLoad{low, 10, time.Second, 20, 0}

// After ten minutes without its share, a lane gets no more than that share. Meanwhile the higher lane gets everything.
func TestALaneEarnsNoCreditWhileItCannotRun(t *testing.T) {
	yield := func(y *admission.YieldPolicy) func(*shareRun) {
		return func(r *shareRun) {
			r.edit(func(p *admission.PoolPolicy) {
				p.Lanes = slices.Clone(p.Lanes)
				p.Lanes[1].Yield = y
			})
		}
	}
	pause := func(on bool) func(*shareRun) {
		return func(r *shareRun) {
			r.log(admission.Pause{Pool: poolName, Kind: admission.TargetLane, Name: low, Resume: !on})
		}
	}
	stops := map[string][2]func(*shareRun){
		"idle":     {nil, func(r *shareRun) { r.flood(bulkLoad) }},
		"paused":   {pause(true), pause(false)},
		"yielding": {yield(&admission.YieldPolicy{Above: 2, Resume: 1}), yield(nil)},
	}
	eachLimit(t, []sharedLimit{tenSlots, oneWorker, refilling, busyValue}, func(t *testing.T, limit sharedLimit, m mode) {
		for name, stop := range stops {
			if name == "yielding" && limit.bucket.AllTenants { // no lane yields to work that waits for a value
				continue
			}
			t.Run(name, func(t *testing.T) {
				r := newShareRun(limit, m, urgentLoad, bulkLoad)
				r.flood(urgentLoad)
				r.runUntil(time.Minute)
				if stop[0] != nil {
					r.flood(bulkLoad)
					stop[0](r)
				}
				wantShares(t, r.measure(limit, 10*time.Minute), service{high: 100, low: 0})
				stop[1](r)
				wantShares(t, r.measure(limit, 150*time.Second/time.Duration(min(limit.supply(), 5))), service{low: 10})
			})
		}
	})
}

// One urgent job of ten minutes leaves no grant at which the idle lane could be passed over.
func TestAnIdleLaneEarnsNoCreditDuringALongJob(t *testing.T) {
	r := newShareRun(oneWorker, due, urgentLoad, bulkLoad)
	r.submit(laneLoad{name: high, work: 10 * time.Minute, cost: 1}, false)
	r.runUntil(r.jobs[0].work)
	r.flood(urgentLoad, bulkLoad)
	wantShares(t, r.measure(oneWorker, 150*time.Second), service{high: 90, low: 10})
}

// A lane that had the pool to itself has no debt when urgent work begins, even if it kept underestimating its costs.
func TestSpareCapacityIsFree(t *testing.T) {
	eachLimit(t, []sharedLimit{tenSlots, oneWorker, refilling}, func(t *testing.T, limit sharedLimit, m mode) {
		bulk := bulkLoad
		bulk.settles = 150
		r := newShareRun(limit, m, urgentLoad, bulk)
		r.flood(bulk)
		r.runUntil(time.Minute)
		wantShares(t, r.measure(limit, 10*time.Minute), service{low: 100})
		r.flood(urgentLoad)
		wantShares(t, r.measure(limit, 5*time.Minute), service{high: 90, low: 10})
	})
}

// urgentP99 returns the p99 wait of urgent work that uses 80% of the limit, beside a bulk backlog.
func urgentP99(limit sharedLimit, m mode, share int64, steady bool) time.Duration {
	bulk := bulkLoad
	bulk.share = share
	r := newShareRun(limit, m, urgentLoad, bulk)
	r.flood(bulk)
	random := r.trial.source("arrivals")
	for at := time.Duration(0); at < 20*time.Minute; {
		r.after(at, func() { r.submit(urgentLoad, false) })
		gap := limit.use(urgentLoad) / 0.8 / limit.supply()
		if !steady {
			gap *= random.ExpFloat64()
		}
		at += time.Duration(gap * float64(time.Second))
	}
	r.runUntil(25 * time.Minute)
	waits := slices.Sorted(slices.Values(r.waits[high]))
	return waits[len(waits)*99/100]
}

// Urgent work at 80% of the capacity waits longer by at most what one bulk job takes of that capacity. If it arrives at
// random, its bursts exceed the 90% that it is left with, and its p99 is up to three times as long.
func TestUrgentWorkKeepsItsP99(t *testing.T) {
	mark.Slow(t, "plays several hours")
	eachLimit(t, []sharedLimit{tenSlots, oneWorker, refilling}, func(t *testing.T, limit sharedLimit, m mode) {
		oneJob := time.Duration(1.5 * limit.use(bulkLoad) / limit.supply() * float64(time.Second))
		if strict, shared := urgentP99(limit, m, 0, true), urgentP99(limit, m, 10, true); shared > strict+oneJob {
			t.Errorf("the p99 of steady work rose from %v to %v, want by at most %v", strict, shared, oneJob)
		}
		if strict, shared := urgentP99(limit, m, 0, false), urgentP99(limit, m, 10, false); shared > 3*strict {
			t.Errorf("the p99 of random arrivals rose from %v to %v, want at most three times", strict, shared)
		}
	})
}

// The account survives a restore and an unrelated edit. If either forgave the debt of a long job, the lane would get
// far more than its share.
func TestSharesSurviveRestoresAndEdits(t *testing.T) {
	changes := map[string]func(*shareRun){
		"restore": (*shareRun).restore,
		"edit":    func(r *shareRun) { r.edit(func(p *admission.PoolPolicy) { p.MaxPause += time.Second }) },
	}
	eachLimit(t, []sharedLimit{oneWorker, refilling, busyValue}, func(t *testing.T, limit sharedLimit, m mode) {
		for name, change := range changes {
			t.Run(name, func(t *testing.T) {
				bulk := laneLoad{low, 10, 5 * time.Second, 200, 0}
				r := newShareRun(limit, m, urgentLoad, bulk)
				r.flood(urgentLoad, bulk)
				for at := time.Duration(0); at < 11*time.Minute; at += 7 * time.Second {
					r.after(at, func() { change(r) })
				}
				r.runUntil(time.Minute)
				wantShares(t, r.measure(limit, 10*time.Minute), service{high: 90, low: 10})
			})
		}
	})
}

// An edit takes effect on the work that is queued already.
func TestShareFollowsThePolicy(t *testing.T) {
	eachLimit(t, []sharedLimit{tenSlots, oneWorker, refilling, busyValue}, func(t *testing.T, limit sharedLimit, m mode) {
		r := newShareRun(limit, m, urgentLoad, laneLoad{name: low})
		r.flood(urgentLoad, bulkLoad)
		top, bottom := admission.LanePolicy{Name: high}, admission.LanePolicy{Name: low}
		for _, step := range []struct {
			lanes []admission.LanePolicy
			want  service
		}{
			{[]admission.LanePolicy{top, {Name: low, MinShare: 10}}, service{high: 90, low: 10}},
			{[]admission.LanePolicy{top, {Name: low, MinShare: 40}}, service{high: 60, low: 40}},
			{[]admission.LanePolicy{top, {Name: "new", MinShare: 20}, {Name: low, MinShare: 40}}, service{high: 60, low: 40}},
			{[]admission.LanePolicy{bottom, {Name: high, MinShare: 20}}, service{high: 20, low: 80}},
			{[]admission.LanePolicy{top, bottom}, service{high: 100, low: 0}},
		} {
			r.edit(func(p *admission.PoolPolicy) { p.Lanes = step.lanes })
			r.runUntil(r.now + 20*time.Second)
			wantShares(t, r.measure(limit, 4*time.Minute), step.want)
		}
	})
}

// A shared call is one slot, whatever it carries, and the lane's calls are full.
func TestShareOfSharedCalls(t *testing.T) {
	const size = 4
	urgent, bulk := laneLoad{high, 0, time.Second, 1, 0}, laneLoad{low, 10, time.Second, 1, 0}
	r := newShareRun(tenSlots, due, urgent, bulk)
	r.edit(func(p *admission.PoolPolicy) {
		p.Lanes = []admission.LanePolicy{{Name: high}, {Name: low, MinShare: 10, Batch: admission.BatchPolicy{Size: size, Shared: true}}}
	})
	r.polls[0].op.Batch = true
	calls, run := map[int64]int{}, r.onClaims
	r.onClaims = func(claims []admission.Claim) {
		for _, c := range claims {
			if c.Permit.Lane == low {
				calls[int64(c.Batch)+int64(r.state.Index())<<16]++
			}
		}
		run(claims)
	}
	r.flood(urgent, bulk)
	r.runUntil(time.Minute)
	clear(calls)
	wantShares(t, r.measure(tenSlots, 5*time.Minute), service{high: 90})
	if jobs := len(r.waits[low]); jobs == 0 || jobs != size*len(calls) {
		t.Errorf("%d jobs ran in %d calls, want %d in each", jobs, len(calls), size)
	}
}

// leave_slots wins over the share, and no slot is set aside for the part that the lane cannot have.
func TestLeaveSlotsCapsTheShare(t *testing.T) {
	eachLimit(t, []sharedLimit{tenSlots}, func(t *testing.T, limit sharedLimit, m mode) {
		r := newShareRun(limit, m, urgentLoad, bulkLoad)
		r.edit(func(p *admission.PoolPolicy) {
			p.Lanes = []admission.LanePolicy{{Name: high}, {Name: low, MinShare: 50, LeaveSlots: 8}}
		})
		r.flood(urgentLoad, bulkLoad)
		r.runUntil(time.Minute)
		wantShares(t, r.measure(limit, time.Minute), service{high: 80, low: 20})
	})
}

// However long its jobs are, a lane holds no more of a concurrent value than its share, rounded up.
func TestLongJobsDoNotFillAValue(t *testing.T) {
	eachLimit(t, []sharedLimit{heldValue}, func(t *testing.T, limit sharedLimit, m mode) {
		bulk := laneLoad{low, 10, 30 * time.Minute, 20, 0}
		r := newShareRun(limit, m, urgentLoad, bulk)
		r.flood(urgentLoad, bulk)
		r.runUntil(time.Minute)
		wantShares(t, r.measure(limit, 5*time.Minute), service{high: 100 * 6 / 7.0, low: 100 / 7.0})
	})
}

// A lane that asks for one large job at a time keeps its debt between them.
func TestDebtOnAValueOutlastsTheLanesWork(t *testing.T) {
	eachLimit(t, []sharedLimit{busyValue}, func(t *testing.T, limit sharedLimit, m mode) {
		bulk := laneLoad{low, 10, time.Second, 200, 0}
		r := newShareRun(limit, m, urgentLoad, bulk)
		r.flood(urgentLoad)
		r.submit(bulk, false)
		last := r.jobs[len(r.jobs)-1]
		for at := time.Duration(0); at < 11*time.Minute; at += time.Second {
			r.after(at, func() {
				if last.started > 0 {
					r.submit(bulk, false)
					last = r.jobs[slices.IndexFunc(r.jobs, func(j *shareJob) bool { return j.lane == bulk && j.started == 0 })]
				}
			})
		}
		r.runUntil(time.Minute)
		wantShares(t, r.measure(limit, 10*time.Minute), service{high: 90, low: 10})
	})
}

// narrowRun floods both lanes, and adds categories whose backlogs wait for a POOL bucket that only they take from.
func narrowRun(limit sharedLimit, m mode, narrow admission.BucketPolicy, lanes map[string]string) *shareRun {
	bulk := bulkLoad
	bulk.share = 20
	r := newShareRun(limit, m, urgentLoad, bulk)
	categories := slices.Sorted(maps.Keys(lanes))
	narrow.Name, narrow.Scope, narrow.Categories = "narrow", admission.ScopePool, admission.NewNames(categories)
	narrow.PerPermit = true
	r.edit(func(p *admission.PoolPolicy) {
		p.Categories, p.Buckets = maps.Clone(p.Categories), append(slices.Clone(p.Buckets), narrow)
		maps.Copy(p.Categories, lanes)
		if limit.isRate() {
			p.Buckets[0].Categories = admission.NewNames([]string{high, low})
		}
	})
	r.flood(urgentLoad, bulk)
	for _, category := range categories {
		r.flood(laneLoad{name: category, work: time.Second, cost: 1})
	}
	r.runUntil(2 * time.Minute)
	return r
}

// A category that waits for a bucket of its own neither cancels its lane's share nor adds to it. If a higher lane
// competes for that bucket, the share applies to it separately.
func TestANarrowBucketLeavesTheLaneItsShare(t *testing.T) {
	mark.Slow(t, "plays several hours")
	const d, tokens = 20 * time.Minute, 120
	buckets := map[string]admission.BucketPolicy{
		"refill": {Capacity: 1, Refill: 1, Period: 10 * time.Second},
		"MINUTE": {Capacity: 6, Calendar: admission.Calendar{Window: admission.WindowMinute}},
	}
	rivals := map[string]map[string]string{"alone": {"export": low}, "contested": {"export": low, "report": high}}
	eachLimit(t, []sharedLimit{tenSlots, {name: "9 workers", workers: 9}, refilling}, func(t *testing.T, limit sharedLimit, m mode) {
		for name, bucket := range buckets {
			for rival, lanes := range rivals {
				t.Run(name+","+rival, func(t *testing.T) {
					r := narrowRun(limit, m, bucket, lanes)
					got := r.measure(limit, d)
					if !limit.isRate() {
						got[low], got[high] = got[low]+got["export"], got[high]+got["report"]
					}
					wantShares(t, got, service{high: 80, low: 20})
					exports, reports := len(r.waits["export"]), len(r.waits["report"])
					least, most := tokens*9/10, tokens // a full bucket loses its refill while the job waits for a slot
					if rival == "contested" {
						least, most = tokens/5-1, tokens/5+1
						if limit.slots > 0 { // a token is owed only to work that has a slot
							least = tokens / 10
						}
					}
					if exports < least || exports > most || exports+reports < tokens*9/10 {
						t.Errorf("of %d tokens the lanes got %d and %d, want %d to %d for the low one, and 90%% used", tokens, reports, exports, least, most)
					}
				})
			}
		}
	})
}
