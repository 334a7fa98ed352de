package laws

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// This file plays a backlog in each lane, and measures the lanes' shares.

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
	keys admission.Keys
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
	concurrent   = sharedLimit{name: "concurrent", bucket: admission.BucketPolicy{Capacity: 7, Concurrent: true, PerPermit: true}}
	sharedLimits = []sharedLimit{
		tenSlots, {name: "1 slot", slots: 1}, {name: "7 slots", slots: 7}, oneWorker, {name: "9 workers", workers: 9}, {name: "3 workers", workers: 3}, {name: "19 slots", slots: 19},
		concurrent, refilling,
		{name: "sliding", bucket: admission.BucketPolicy{Capacity: 2000, Sliding: true, Period: 20 * time.Second}},
		{name: "MINUTE", bucket: admission.BucketPolicy{Capacity: 6000, Calendar: admission.Calendar{Window: admission.WindowMinute}}},
		busyValue, heldValue,
	}
	heldValue = onValue(concurrent)
	busyValue = onValue(refilling)
)

// onValue makes the limit that of one value of an all_tenants bucket.
func onValue(s sharedLimit) sharedLimit {
	s.name, s.bucket.Scope, s.bucket.Key, s.bucket.AllTenants = s.name+" value", admission.ScopeKey, "host", true
	return s
}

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
		b.Name, b.Scope = scarce, cmp.Or(b.Scope, admission.ScopePool)
		pool.Buckets = []admission.BucketPolicy{b}
	}
	for _, l := range lanes {
		pool.Lanes, pool.Categories[l.name] = append(pool.Lanes, admission.LanePolicy{Name: l.name, MinShare: l.share}), l.name
	}
	r := &shareRun{leader: newLeader(newTrial(1, nil), pool), mode: m}
	if limit.bucket.AllTenants {
		r.keys = admission.NewKeys(map[string]string{"host": busyHost})
	}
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
		spec := admission.JobSpec{Tenant: l.name, Key: strconv.Itoa(len(r.jobs) - 1), Category: l.name, Keys: r.keys, Relative: true}
		if j.cost > 1 { // a lane with batches allows no cost
			spec.Cost = j.cost
		}
		r.must(r.log(&admission.Schedule{Pool: poolName, Jobs: []admission.JobSpec{spec}}).(*admission.ScheduleResult).Err)
		return
	}
	op := &admission.Acquire{Pool: poolName, Tenant: l.name, Category: l.name, Cost: j.cost, Keys: r.keys, MaxWait: 24 * time.Hour}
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
