package e2e

import (
	"math/rand/v2"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// backlogPool has no workers, so its entries stay. A tenant may hold one permit.
const backlogPool = "backlog"

// backlog grows a trial's state and log. The oracle checks its calls too.
type backlog struct{ actor *actor }

func (tr *trial) newBacklog() backlog {
	b := backlog{&actor{load: tr.load, name: backlogPool, rng: rand.New(rand.NewPCG(tr.rng.Uint64(), 0))}}
	policy := crashPolicy(crashLimits)
	policy.Pools = append(policy.Pools, &admitv1.Pool{
		Name: backlogPool, Tenants: &admitv1.Tenants{Defaults: &admitv1.Tenant{MaxActive: ptr(int64(1))}},
	})
	answer(b.actor, (*client.Client).Policy, admitv1.PolicyServiceClient.ApplyPolicy, &admitv1.ApplyPolicyRequest{Policy: policy})
	// The reference model replays the start of the log, and is too slow for a large state.
	b.extendLog(bothDecide)
	return b
}

// schedule returns the log index of the call, or 0 if it failed the test.
func (b backlog) schedule(entries ...*admitv1.EntrySpec) uint64 {
	req := &admitv1.ScheduleRequest{Pool: backlogPool, Entries: entries}
	resp, _, ok := answer(b.actor, (*client.Client).DueWork, admitv1.DueWorkServiceClient.Schedule, req)
	if !ok {
		return 0
	}
	return resp.GetDecided()[0].GetIndex()
}

// extendLog reschedules one key until the log has n more entries.
func (b backlog) extendLog(n uint64) {
	entry := &admitv1.EntrySpec{Tenant: "tenant-0", Key: "0"}
	for end := b.schedule(entry) + n; b.schedule(entry) < end; {
		if b.actor.t.Failed() {
			b.actor.t.FailNow()
		}
	}
}
