package server

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/traffic"
)

// trafficCounter counts this node's grants and refusals by tenant.
type trafficCounter struct {
	store    Store
	recorder *traffic.Recorder
	outcomes outcomeTotals
	lateness latenessTotals
	warnings rateWarnings
	// lostCorrections counts the releases whose refund or actual cost came after the cluster had forgotten the
	// permit. It has no pool label, because a permit token does not name its pool.
	lostCorrections prometheus.Counter
	// revision is the policy revision that the recorder is configured for.
	revision    atomic.Int64
	configuring sync.Mutex
	// waitEnds is a hash table of the recently counted results of queued Acquires, which keeps acquired from
	// counting one twice. A retry of a request that is still queued gets the same result as the first call, and
	// neither is marked as replayed.
	waitEnds [1024]atomic.Pointer[admission.AcquireResult]
	// leading is used only by the goroutine that calls setLeading.
	leading  bool
	settling sync.WaitGroup
}

func newTrafficCounter(store Store) *trafficCounter {
	return &trafficCounter{store: store, recorder: traffic.New(time.Now), lostCorrections: prometheus.NewCounter(prometheus.CounterOpts{
		Name: "admit_corrections_lost_total", Help: "Refunds and actual costs that arrived after the cluster had forgotten their permit.",
	})}
}

// start subscribes to the committed log entries, and calls Recorder.Settle periodically until ctx ends.
func (t *trafficCounter) start(ctx context.Context) {
	t.store.ObserveCommits(t.countCommit)
	recorder := t.recorder
	t.settling.Go(func() {
		tick := time.NewTicker(traffic.SampleInterval)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				recorder.Settle()
			case <-ctx.Done():
				return
			}
		}
	})
}

// close waits for the goroutine that start launched. Its context must have ended.
func (t *trafficCounter) close() { t.settling.Wait() }

// setLeading clears the counts when this node loses leadership. Clearing them when it gains leadership would race
// with its first decisions.
func (t *trafficCounter) setLeading(leading bool) {
	switch {
	case leading == t.leading:
	case leading:
		t.recorder.Begin()
	default:
		t.recorder.Clear()
	}
	t.leading = leading
}

var fairnessUnits = map[admission.FairnessUnit]admitv1.Fairness_Unit{
	admission.UnitGrant: admitv1.Fairness_GRANT,
	admission.UnitCost:  admitv1.Fairness_COST,
	admission.UnitTime:  admitv1.Fairness_TIME,
}

// configure gives the recorder the current policy's pools.
func (t *trafficCounter) configure() {
	var policy admission.Policy
	var revision int64
	t.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		policy, revision, _ = st.Policy()
	})
	t.setPolicy(policy, revision)
}

// setPolicy configures the counters for a policy, if its revision is newer. It does not call the
// store, so it may run under the store's lock.
func (t *trafficCounter) setPolicy(policy admission.Policy, revision int64) {
	if revision <= t.revision.Load() {
		return
	}
	t.configuring.Lock()
	defer t.configuring.Unlock()
	if revision <= t.revision.Load() {
		return
	}
	units := make(map[string]admitv1.Fairness_Unit, len(policy.Pools))
	for i := range policy.Pools {
		units[policy.Pools[i].Name] = fairnessUnits[policy.Pools[i].Fairness.Unit]
	}
	t.recorder.Configure(units)
	t.outcomes.configure(policy)
	t.lateness.configure(policy)
	t.warnings.configure(policy)
	t.revision.Store(revision)
}

// follow calls configure if a response may have been decided under a newer policy than the recorder has. It
// compares the policy revision in the response, which avoids taking the store's lock for every call.
func (t *trafficCounter) follow(a *raftstore.Answer) {
	if a.Shedding == nil || a.Shedding.Revision > t.revision.Load() {
		t.configure()
	}
}

// show adds a tenant's traffic counts to a response's Shedding.
func (t *trafficCounter) show(field **admitv1.Shedding, pool, tenant string) {
	if *field != nil && tenant != "" {
		convert.SetTraffic(field, t.recorder.Row(pool, tenant))
	}
}

// acquired counts the decision of an Acquire, and adds the tenant's traffic counts and any warning to out.
func (t *trafficCounter) acquired(op *admission.Acquire, a *raftstore.Answer, res *admission.AcquireResult, out *admitv1.AcquireResponse) {
	t.follow(a)
	switch d := &res.Decision; {
	case a.DryRun || a.Queued || d.Replayed:
	case a.WaitEnd && t.waitEnds[(a.Index*61+uint64(a.Position))%uint64(len(t.waitEnds))].Swap(res) == res:
	case d.Shed != nil:
		convert.SetTraffic(&out.Shedding, t.recorder.Refuse(op.Pool, op.Tenant, convert.Reasons[d.Shed.Reason]))
		return
	default:
		g := traffic.Grant{Pool: op.Pool, Tenant: op.Tenant, Cost: op.Cost}
		if d.Permit.State == admission.PermitLive {
			g.Token, g.TTL, g.Slot = d.Permit.Token, d.Permit.ExpiresIn, !op.RateOnly
		}
		t.recorder.Grant(g)
		out.Warning = t.warnings.of(op)
	}
	t.show(&out.Shedding, op.Pool, op.Tenant)
}

// claimed counts the claims of a NextDue.
func (t *trafficCounter) claimed(pool string, a *raftstore.Answer, res *admission.NextDueResult) {
	if res.Replayed {
		return
	}
	t.follow(a)
	for i, c := range res.Claims {
		// A batch uses one fair-queue turn and one slot, which are counted on its last claim. In a shared call each job
		// uses a turn.
		last := c.Batch == 0 || res.InSharedCall(c.Batch) || i == len(res.Claims)-1 || res.Claims[i+1].Batch != c.Batch
		t.recorder.Grant(traffic.Grant{
			Pool: pool, Tenant: c.Permit.Tenant, Cost: max(c.Cost, 1), Token: c.Permit.Token, TTL: c.Permit.ExpiresIn,
			Slot: last, Batched: !last,
		})
	}
}

func (t *trafficCounter) renewed(op *admission.Renew, res *admission.RenewResult, out *admitv1.RenewResponse) {
	for i, r := range res.Renewals {
		if r.Result == admission.LeaseRenewed {
			t.recorder.Renew(op.Tokens[i], r.ExpiresIn)
		}
	}
	t.show(&out.Shedding, res.Pool, res.Tenant)
}

func (t *trafficCounter) released(op *admission.Release, res *admission.ReleaseResult, out *admitv1.ReleaseResponse) {
	if res.Result == admission.LeaseReleased || res.Result == admission.LeaseCancelled {
		cost := op.ActualCost
		if cost == admission.Absent && op.Outcome == admission.OutcomeNotStarted {
			cost = 0
		}
		t.recorder.Release(op.Token, cost, costsNothing(op))
	}
	forgotten := res.Result == admission.LeaseLost && res.Pool == ""
	if forgotten && (op.ActualCost != admission.Absent || op.ActualCosts != "" || costsNothing(op)) {
		t.lostCorrections.Inc()
	}
	t.show(&out.Shedding, res.Pool, res.Tenant)
}

// costsNothing reports whether a release is unbilled, or is NOT_STARTED or THROTTLED and has no actual_cost above 0.
func costsNothing(op *admission.Release) bool {
	spent := op.ActualCost > 0 || (op.Outcome != admission.OutcomeNotStarted && op.Outcome != admission.OutcomeThrottled)
	return op.Unbilled || !spent
}

// leased records a token lease; see Recorder.Lend. A refused lease does not count as a refusal: the caller then
// sends each request to the cluster, where it is counted.
func (t *trafficCounter) leased(op *admission.LeaseShare, a *raftstore.Answer, res *admission.LeaseShareResult) {
	if res.Shed == nil {
		t.follow(a)
		t.recorder.Lend(traffic.Grant{Pool: op.Pool, Tenant: op.Tenant, Cost: res.Tokens, Token: res.Permit.Token, TTL: res.Permit.ExpiresIn})
	}
}

// took counts an Envoy request once, however many descriptors it has: for the tenant of
// the descriptor that refused it, or else for the first tenant that it names.
func (t *trafficCounter) took(op *admission.Take, revision int64, res *admission.TakeResult) {
	if res.Err != nil {
		return
	}
	if revision > t.revision.Load() {
		t.configure()
	}
	g := traffic.Grant{Pool: op.Pool, Cost: -1}
	for _, part := range op.Parts {
		g.Tenant, g.Cost = cmp.Or(g.Tenant, part.Tenant), max(g.Cost, part.Tokens)
	}
	for i, part := range op.Parts {
		if res.Refused && res.Held[i] != nil && !part.Shadow {
			t.recorder.Refuse(op.Pool, cmp.Or(part.Tenant, g.Tenant), convert.Reasons[res.Held[i].Reason])
			return
		}
	}
	if g.Cost >= 0 { // otherwise it matched no limit, or only gave tokens back
		t.recorder.Grant(g)
	}
}
