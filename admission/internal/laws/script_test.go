package laws

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
)

const (
	quotaName    = "quota"
	quotaSize    = 1000
	observedName = "release with observed "
)

// quota is a pool with one bucket of any kind, on which scripts act with one permit.
type quota struct {
	*world
	bucket  admission.BucketPolicy
	kind    string
	request admission.Acquire
}

func drawQuota(t *trial) *quota {
	q := &quota{world: emptyWorld(t), kind: pick(t, "refill", "window", "window", "one_shot", "sliding")}
	s := &stream{tenant: "ann", category: "a", user: "ann", cost: 1 + t.Int64N(quotaSize/2)}
	b := admission.BucketPolicy{Name: quotaName, Scope: pick(t, admission.ScopePool, admission.ScopeTenant), Capacity: quotaSize}
	switch q.kind {
	case "refill":
		b.Refill, b.Period = 1, time.Second
	case "sliding":
		b.Sliding, b.Period = true, 100*time.Second
	case "window":
		b.Calendar = drawCalendar(t.Rand)
	default:
		b.OneShot = true
	}
	if !b.OneShot {
		if t.IntN(3) == 0 {
			b.Scope, b.Key = admission.ScopeKey, "user"
		}
		t.option("categories", 2, func(*rand.Rand) { b.Categories = admission.NewNames([]string{"a", "b"}) })
		t.option("meter", 3, func(r *rand.Rand) { b.Meter, s.costs = "input", map[string]int64{"input": 1 + r.Int64N(quotaSize/2)} })
	}
	t.option("permits", 6, func(*rand.Rand) { b.PerPermit = b.Meter == "" })
	q.bucket, q.pool.Buckets, q.pool.PermitTTL = b, []admission.BucketPolicy{b}, time.Hour
	q.request = *s.request("")
	t.option("rate only", 4, func(*rand.Rand) { q.request.RateOnly, q.request.Settle = true, true })
	t.option("unit", 3, func(r *rand.Rand) { addUnit(q.world, r) })
	for _, limit := range idleLimits {
		t.option(limit.name, 8, func(r *rand.Rand) { limit.add(r, &q.pool) })
	}
	return q
}

// action is one step of a script.
type action struct {
	name string
	do   func(*scriptRun)
}

type scriptRun struct {
	*leader
	quota *quota
	token admission.Token
	// rejected is the error of a release.
	rejected *admission.Error
}

// run plays a script, and returns the state of the bucket as a request of category b finds it.
func (q *quota) run(script []action) string {
	r := &scriptRun{leader: newLeader(q.trial, q.pool), quota: q}
	var names []string
	for _, a := range script {
		names = append(names, a.name)
		a.do(r)
	}
	q.note("script  %s", strings.Join(names, "; "))
	if r.rejected != nil {
		return fmt.Sprintf("a rejected release (%v)", r.rejected)
	}
	probe := q.request
	probe.Category, probe.Cost, probe.Costs = "b", 1, ""
	levels := r.state.GrantLevels(r.instant(), &probe)
	level := levels[slices.IndexFunc(levels, func(l admission.TakeLevel) bool { return l.Bucket == quotaName })]
	shed := r.state.Decide(r.instant(), &probe).Decision.Shed
	paused := shed != nil && slices.ContainsFunc(shed.Blocking, func(l admission.Limit) bool { return l.Name == quotaName })
	return fmt.Sprintf("%d tokens (blocks: %t)", level.Left, paused)
}

var (
	grant = action{"grant", func(r *scriptRun) { r.token = r.mustGrant() }}
	done  = outcome(admission.OutcomeDone)
)

func grantAnother(r *scriptRun) { r.mustGrant() }

func (r *scriptRun) mustGrant() (token admission.Token) {
	r.acquire(new(r.quota.request), func(result *admission.AcquireResult) {
		if !result.Decision.Granted() && !r.trial.dryRun {
			panic(fmt.Sprintf("seed %d: a script's grant was shed: %s", r.trial.seed, describe(result.Decision.Shed)))
		}
		token = result.Decision.Permit.Token
	})
	return token
}

func pass(d time.Duration) action {
	return action{fmt.Sprint("wait ", d), func(r *scriptRun) { r.runUntil(r.now + d) }}
}

func editQuota(name string, change func(*admission.BucketPolicy)) action {
	return action{name, func(r *scriptRun) { r.edit(func(p *admission.PoolPolicy) { change(&p.Buckets[0]) }) }}
}

// feedback releases the permit.
func feedback(name string, set func(*admission.Release)) action {
	return action{name, func(r *scriptRun) {
		op := release(r.token, admission.OutcomeDone)
		set(op)
		r.rejected = r.log(op).(*admission.ReleaseResult).Err
	}}
}

func outcome(o admission.Outcome) action {
	return feedback("release as "+describe(o), func(op *admission.Release) { op.Outcome = o })
}

func (q *quota) settle(actual int64) action {
	return feedback(fmt.Sprint("settle at ", actual), func(op *admission.Release) {
		if op.ActualCost = actual; q.bucket.Meter != "" {
			op.ActualCosts = admission.NewAmounts(map[string]int64{q.bucket.Meter: actual})
		}
	})
}

func (q *quota) observe() action {
	left := q.Int64N(quotaSize / 2)
	return feedback(fmt.Sprint(observedName, left), func(op *admission.Release) {
		op.Observed = admission.NewAmounts(map[string]int64{quotaName: left})
	})
}
