package e2e

import (
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	fixturePool   = "fixture"
	fixtureTenant = "fixture"
)

// fixture is a pool, next to the load's, with known contents: future entries, a dead
// letter, a claim, two permits, a held lock, and a bucket with two tokens left.
type fixture struct {
	actor  *actor
	policy *admitv1.GetPolicyResponse
	future int
	tokens []string
}

func (tr *trial) newFixture() *fixture {
	f := &fixture{actor: &actor{load: tr.load, name: fixturePool, rng: tr.rng}, future: size(1, 100) * entryBatch}
	policy := crashPolicy(crashLimits)
	policy.Pools = append(policy.Pools, &admitv1.Pool{
		Name: fixturePool, MaxActive: ptr(int64(10)), PermitTtl: durationpb.New(time.Hour),
		Buckets: []*admitv1.Bucket{{
			Name: "daily", Scope: admitv1.Bucket_POOL, Charge: admitv1.Bucket_PERMIT,
			Capacity: ptr(int64(6)), Refill: ptr(int64(1)), Period: durationpb.New(24 * time.Hour),
		}},
	})
	answer(f.actor, (*client.Client).Policy, admitv1.PolicyServiceClient.ApplyPolicy, &admitv1.ApplyPolicyRequest{Policy: policy})
	f.policy = f.getPolicy()
	for i := 0; i < f.future; i += entryBatch {
		batch := make([]*admitv1.EntrySpec, entryBatch)
		for k := range batch {
			batch[k] = futureEntry(i + k)
		}
		f.schedule(batch...)
	}
	f.schedule(&admitv1.EntrySpec{Tenant: fixtureTenant, Key: "dead"})
	f.release(f.claim().GetPermit().GetToken(), admitv1.Outcome_OUTCOME_DEAD)
	f.schedule(&admitv1.EntrySpec{Tenant: fixtureTenant, Key: "claimed"})
	f.tokens = []string{f.claim().GetPermit().GetToken(), f.acquire("old", "lock").GetPermit().GetToken()}
	f.acquire("retried", "")
	return f
}

func futureEntry(key int) *admitv1.EntrySpec {
	return &admitv1.EntrySpec{Tenant: fixtureTenant, Key: strconv.Itoa(key), Due: &admitv1.EntrySpec_DueIn{DueIn: durationpb.New(time.Hour)}}
}

// touch makes a write that leaves the contents as they are, and returns its log index.
func (f *fixture) touch() uint64 { return f.schedule(futureEntry(0)) }

// check requires that a new cluster has everything except the permits.
func (f *fixture) check(tr *trial) {
	t := tr.t
	t.Helper()
	f.actor.load = tr.load
	if got := f.getPolicy(); got.GetRevision() != f.policy.GetRevision() || !proto.Equal(got.GetPolicy(), f.policy.GetPolicy()) {
		t.Errorf("the policy is %v, want %v", got, f.policy)
	}
	health, _, _ := answer(f.actor, (*client.Client).Status, admitv1.StatusServiceClient.QueueHealth, &admitv1.QueueHealthRequest{})
	for _, p := range health.GetPools() {
		if p.GetActive() != 0 || p.GetWaiting() != 0 {
			t.Errorf("pool %s kept %d permits and %d waiters", p.GetPool(), p.GetActive(), p.GetWaiting())
		}
		if p.GetPool() == fixturePool && p.GetEntries() != int64(f.future+1) {
			t.Errorf("%d entries, want %d", p.GetEntries(), f.future+1)
		}
	}
	dead, _, _ := answer(f.actor, (*client.Client).DueWork, admitv1.DueWorkServiceClient.ListDead, &admitv1.ListDeadRequest{Pool: fixturePool})
	if got := dead.GetEntries(); len(got) != 1 || got[0].GetKey() != "dead" {
		t.Errorf("dead letters: %v, want one", got)
	}
	if c := f.claim(); c.GetKey() != "claimed" || c.GetAttempt() != 1 {
		t.Errorf("got claim %v, want the claimed entry's first attempt", c)
	}
	if d := f.acquire("retried", ""); d.GetPermit().GetState() != admitv1.PermitState_PERMIT_STATE_LOST {
		t.Errorf("a retry of an old request returned %v, want a lost permit", d)
	}
	if d := f.acquire("new", "lock"); d.GetPermit() == nil {
		t.Errorf("the lock or the last token is not available: %v", d)
	}
	if d := f.acquire("extra", ""); d.GetShed() == nil {
		t.Errorf("the bucket has too many tokens: %v", d)
	}
	for _, token := range f.tokens {
		if got := f.release(token, admitv1.Outcome_OUTCOME_DONE); got != admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST {
			t.Errorf("releasing an old permit returned %v, want LEASE_LOST", got)
		}
	}
}

func (f *fixture) getPolicy() *admitv1.GetPolicyResponse {
	resp, _, _ := answer(f.actor, (*client.Client).Policy, admitv1.PolicyServiceClient.GetPolicy, &admitv1.GetPolicyRequest{})
	return resp
}

func (f *fixture) schedule(entries ...*admitv1.EntrySpec) (index uint64) {
	resp, _, ok := answer(f.actor, (*client.Client).DueWork, admitv1.DueWorkServiceClient.Schedule, &admitv1.ScheduleRequest{Pool: fixturePool, Entries: entries})
	if !ok {
		f.actor.t.FailNow()
	}
	return resp.GetDecided()[0].GetIndex()
}

func (f *fixture) claim() *admitv1.Claim {
	resp, _, _ := answer(f.actor, (*client.Client).Admission, admitv1.AdmissionServiceClient.NextDue,
		&admitv1.NextDueRequest{Pool: fixturePool, RequestId: f.actor.id(), MaxWait: durationpb.New(time.Second)})
	if len(resp.GetClaims()) != 1 {
		f.actor.t.Fatalf("got %v, want one claim", resp)
	}
	return resp.GetClaims()[0]
}

func (f *fixture) acquire(requestID, lock string) *admitv1.Decision {
	resp, _, _ := answer(f.actor, (*client.Client).Admission, admitv1.AdmissionServiceClient.Acquire,
		&admitv1.AcquireRequest{Pool: fixturePool, Tenant: fixtureTenant, LockKey: lock, RequestId: requestID})
	return resp.GetDecision()
}

func (f *fixture) release(token string, o admitv1.Outcome) admitv1.LeaseResult {
	resp, _, _ := answer(f.actor, (*client.Client).Admission, admitv1.AdmissionServiceClient.Release, &admitv1.ReleaseRequest{Token: token, Outcome: o})
	return resp.GetResult()
}
