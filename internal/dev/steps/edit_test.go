package steps_test

import (
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/simleader"
)

// playEdits edits the policy of a pool with many idle adaptive keys, of which a tenth are dead, and lists those.
func playEdits(t testing.TB, size int) *run {
	r := &run{t: t, leader: simleader.New(0), steps: map[string]cost{}}
	hosts := admission.BucketPolicy{Name: "hosts", Scope: admission.ScopeKey, Key: "host", Capacity: 12, Concurrent: true, AdaptiveMin: 1}
	own, other := admission.PoolPolicy{Name: pool}, admission.PoolPolicy{Name: "other"}
	apply := func(call string) {
		own.Buckets = []admission.BucketPolicy{hosts}
		op := admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{own, other}}, ExpectedRevision: admission.AnyRevision}
		r.must(r.log(call, op)[0].(*admission.PolicyResult).Err)
	}
	apply("")
	for i := range size {
		r.callHost(i, false)
		if i%10 == 0 {
			r.callHost(i, true)
			r.callHost(i, true)
		}
	}
	r.log("", hostRequest(1)) // one key is in use
	r.pass("", time.Second)
	runtime.GC()
	r.steps, r.longest = map[string]cost{}, 0
	other.MaxActive++
	apply("edit of another pool")
	own.MaxActive = 100
	apply("edit of their pool")
	hosts.Capacity++
	apply("higher capacity")
	r.read("ListPausedKeys", func() {
		if list, _, _ := r.leader.ListPausedKeys(r.now, admission.PausedKeyFilter{Pool: pool}, admission.KeyPlace{}, 100); len(list) < 100 {
			t.Fatalf("%d keys are listed as paused", len(list))
		}
	})
	resume := admission.Pause{Pool: pool, Kind: admission.TargetKey, Name: hosts.Name, Tenant: tenant, Value: "0", Resume: true}
	r.must(r.log("Resume of a key", resume)[0].(*admission.PauseResult).Err)
	return r
}

func hostRequest(host int) *admission.Acquire {
	return &admission.Acquire{Pool: pool, Tenant: tenant, Cost: 1, Keys: admission.NewKeys(map[string]string{"host": strconv.Itoa(host)})}
}

func (r *run) callHost(host int, fails bool) {
	token := r.leader.Log(r.now, hostRequest(host))[0].(*admission.AcquireResult).Decision.Permit.Token
	op := &admission.Release{Token: token, Outcome: admission.OutcomeDone, ActualCost: admission.Absent, RetryAfter: admission.Absent}
	if fails {
		op.Outcome = admission.OutcomeThrottled
	}
	r.leader.Log(r.now, op)
}
