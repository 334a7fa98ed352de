package laws

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/mark"
)

// This file measures what the manual says about min_share.

// laneLoad is a lane and its work. Each job's length and cost are drawn from 50% to 150% of these.
type laneLoad struct {
	name  string
	share int64
	work  time.Duration
	cost  int64
	// settles, if set, is the percentage of its cost that a job's release reports.
	settles int64
}

// shareRun plays one tenant in each lane, and keeps the books since it was last reset.
type shareRun struct {
	*leader
	mode mode
	// slotTime is in seconds. waits are from arrival to grant.
	slotTime, tokens service
	waits            map[string][]time.Duration
	since            time.Duration
	jobs             []*shareJob
}

type shareJob struct {
	lane          laneLoad
	cost          int64
	work, arrived time.Duration
	// started is 0 until the job runs. replaced means that another job is queued then.
	started  time.Duration
	replaced bool
}

// sharedLimit is what the lanes compete for.
type sharedLimit struct {
	name           string
	slots, workers int
	// bucket has 100 tokens a second, unless it is concurrent. It is unused if it has no capacity.
	bucket admission.BucketPolicy
}

var (
	tenSlots     = sharedLimit{name: "10 slots", slots: 10}
	oneWorker    = sharedLimit{name: "1 worker", workers: 1}
	refilling    = sharedLimit{name: "refill", bucket: admission.BucketPolicy{Capacity: 1000, Refill: 100, Period: time.Second}}
	sharedLimits = []sharedLimit{
		tenSlots, {name: "1 slot", slots: 1}, {name: "7 slots", slots: 7}, oneWorker, {name: "9 workers", workers: 9}, {name: "3 workers", workers: 3}, {name: "19 slots", slots: 19},
		{name: "concurrent", bucket: admission.BucketPolicy{Capacity: 7, Concurrent: true, PerPermit: true}},
		refilling,
		{name: "sliding", bucket: admission.BucketPolicy{Capacity: 2000, Sliding: true, Period: 20 * time.Second}},
		{name: "MINUTE", bucket: admission.BucketPolicy{Capacity: 6000, Calendar: admission.Calendar{Window: admission.WindowMinute}}},
	}
)

func (s sharedLimit) isRate() bool { return s.bucket.Capacity > 0 && !s.bucket.Concurrent }

// supply returns the tokens or slot seconds that the limit has in a second.
func (s sharedLimit) supply() float64 {
	if s.isRate() {
		return 100
	}
	return float64(s.slots+s.workers) + float64(s.bucket.Capacity)
}

// use returns how much of the limit a lane's average job takes.
func (s sharedLimit) use(l laneLoad) float64 {
	if s.isRate() {
		return float64(l.cost)
	}
	return l.work.Seconds()
}

func newShareRun(limit sharedLimit, m mode, lanes ...laneLoad) *shareRun {
	pool := admission.PoolPolicy{Name: poolName, MaxActive: int64(limit.slots), PermitTTL: time.Hour, Categories: map[string]string{}}
	if b := limit.bucket; b.Capacity > 0 {
		b.Name, b.Scope = scarce, admission.ScopePool
		pool.Buckets = []admission.BucketPolicy{b}
	}
	for _, l := range lanes {
		pool.Lanes, pool.Categories[l.name] = append(pool.Lanes, admission.LanePolicy{Name: l.name, MinShare: l.share}), l.name
	}
	r := &shareRun{leader: newLeader(newTrial(1, nil), pool), mode: m}
	r.now = time.Second
	r.reset()
	r.onClaims = func(claims []admission.Claim) { r.claimed(claims, func() {}) }
	if m == due && limit.workers == 0 {
		r.park(admission.NextDue{MaxItems: 10}, nil)
	}
	for range limit.workers {
		r.work()
	}
	return r
}

// work adds a worker that runs one job at a time, of any lane.
func (r *shareRun) work() {
	r.park(admission.NextDue{MaxItems: 1}, func(claims []admission.Claim) { r.claimed(claims, r.work) })
}

func (r *shareRun) claimed(claims []admission.Claim, then func()) {
	for _, c := range claims {
		i, _ := strconv.Atoi(c.Key)
		r.begin(r.jobs[i], c.Permit, then)
	}
}

// flood keeps a backlog in each of the lanes.
func (r *shareRun) flood(lanes ...laneLoad) {
	for _, l := range lanes {
		for range 12 {
			r.submit(l, true)
		}
	}
}

func (r *shareRun) submit(l laneLoad, replaced bool) {
	j := &shareJob{lane: l, arrived: r.now, replaced: replaced}
	j.work, j.cost = l.work/2+time.Duration(r.trial.Int64N(int64(l.work))), max(l.cost/2+r.trial.Int64N(l.cost+1), 1)
	r.jobs = append(r.jobs, j)
	if r.mode == due {
		spec := admission.JobSpec{Tenant: l.name, Key: strconv.Itoa(len(r.jobs) - 1), Category: l.name, Relative: true}
		if j.cost > 1 { // a lane with batches allows no cost
			spec.Cost = j.cost
		}
		r.must(r.log(&admission.Schedule{Pool: poolName, Jobs: []admission.JobSpec{spec}}).(*admission.ScheduleResult).Err)
		return
	}
	op := &admission.Acquire{Pool: poolName, Tenant: l.name, Category: l.name, Cost: j.cost, MaxWait: 24 * time.Hour}
	r.acquire(op, func(result *admission.AcquireResult) {
		if result.Decision.Granted() {
			r.begin(j, result.Decision.Permit, func() {})
		}
	})
}

func (r *shareRun) begin(j *shareJob, permit admission.Permit, then func()) {
	name, op := j.lane.name, release(permit.Token, admission.OutcomeDone)
	if j.lane.settles > 0 {
		j.cost = j.cost * j.lane.settles / 100
		op.ActualCost = j.cost
	}
	j.started, r.waits[name] = r.now, append(r.waits[name], r.now-j.arrived)
	r.tokens[name] += float64(j.cost)
	if j.replaced {
		r.atOnce(func() { r.submit(j.lane, true) })
	}
	r.after(j.work, func() {
		r.must(r.log(op).(*admission.ReleaseResult).Err)
		then()
	})
}

func (r *shareRun) reset() {
	r.since, r.slotTime, r.tokens, r.waits = r.now, service{}, service{}, map[string][]time.Duration{}
}

// measure runs for a while, and returns the percentage of the limit's supply that each lane used meanwhile.
func (r *shareRun) measure(limit sharedLimit, d time.Duration) service {
	r.reset()
	r.runUntil(r.now + d)
	for _, j := range r.jobs {
		if j.started > 0 {
			r.slotTime[j.lane.name] += max(min(j.started+j.work, r.now)-max(j.started, r.since), 0).Seconds()
		}
	}
	used, percent := r.slotTime, service{}
	if limit.isRate() {
		used = r.tokens
	}
	for lane, amount := range used {
		percent[lane] = 100 * amount / limit.supply() / d.Seconds()
	}
	return percent
}

func wantShares(t *testing.T, got, want service) {
	t.Helper()
	for lane, percent := range want {
		if math.Abs(got[lane]-percent) > 1 {
			t.Errorf("lane %s got %.1f%%, want %.0f%% within one point", lane, got[lane], percent)
		}
	}
}

// eachLimit runs a test for each limit, with jobs and with waiters.
func eachLimit(t *testing.T, limits []sharedLimit, test func(*testing.T, sharedLimit, mode)) {
	t.Parallel()
	for _, limit := range limits {
		for _, m := range queuedModes {
			if m == due || limit.workers == 0 {
				t.Run(fmt.Sprint(limit.name, ",", strings.Fields(string(m))[1]), func(t *testing.T) { test(t, limit, m) })
			}
		}
	}
}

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
			if name == "misestimated" && !limit.isRate() {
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
	eachLimit(t, []sharedLimit{tenSlots, oneWorker, refilling}, func(t *testing.T, limit sharedLimit, m mode) {
		for name, stop := range stops {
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
	eachLimit(t, []sharedLimit{oneWorker, refilling}, func(t *testing.T, limit sharedLimit, m mode) {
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
	eachLimit(t, []sharedLimit{tenSlots, oneWorker, refilling}, func(t *testing.T, limit sharedLimit, m mode) {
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
