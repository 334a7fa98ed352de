package admission

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// throttling is the law of 429s: a claim's THROTTLED is never rejected, so it cannot
// cost an attempt, and without a bucket name it stops every POOL bucket.
type throttling map[Token]grantContext

type grantContext struct {
	claim    bool
	revision int64
	free     bool
}

func (l throttling) see(h *history, e Entry, results []Result) {
	for i, op := range e.Ops {
		op, ok := op.(*Release)
		if !ok || op.Outcome != OutcomeThrottled || h.featureLevel < Level2 {
			continue
		}
		g, res := l[op.Token], results[i].(*ReleaseResult)
		if res.Err != nil && (g.claim || op.Bucket == "") {
			h.Fatalf("THROTTLED was rejected: %v", res.Err)
		}
		chargedAll := g.revision == h.revision && !g.free
		if p := h.pools.byName(res.Pool); p != nil && chargedAll && res.Result == LeaseReleased && op.Bucket == "" && op.RetryAfter != 0 {
			for b := range p.buckets.View(h.t).All(limit.PoolScope) {
				want(h, "bucket "+b.Name()+" is paused after a 429", b.Paused(), true)
			}
		}
	}
	for _, g := range h.grants {
		_, claim := g.op.(*NextDue)
		l[g.Token] = grantContext{claim, h.revision, g.free}
	}
}

// throttled bounds an entry's delay after a 429: at most max_pause, and at least a
// second in a pool that has no bucket to slow its workers.
func (x *life) throttled(h *history) {
	if h.featureLevel < Level2 {
		return
	}
	policy := h.poolPolicy(x.pool)
	x.latest = max(x.latest, h.w.Add(cmp.Or(policy.MaxPause, 15*time.Minute)))
	if len(policy.Buckets) == 0 {
		x.soonest = max(x.soonest, h.w.Add(time.Second))
	}
}

// lateCalls is the law that releasing a recent permit names its pool and tenant, which
// the response's shedding needs, however the permit ended.
type lateCalls map[Token]recentGrant

type recentGrant struct {
	pool, tenant string
	at           Instant
	revision     int64
}

func (l lateCalls) see(h *history, e Entry, results []Result) {
	for i, op := range e.Ops {
		op, ok := op.(*Release)
		if !ok {
			continue
		}
		g, res := l[op.Token], results[i].(*ReleaseResult)
		p := h.pools.byName(g.pool)
		if p != nil && g.revision == h.revision && h.t.Sub(g.at) < 10*time.Minute && h.State.grants <= p.limits.EndedPermits {
			want(h, "owner of a recent permit", res.Pool+"/"+res.Tenant, g.pool+"/"+g.tenant)
		}
	}
	for _, g := range h.grants {
		if g.lasting() && h.featureLevel >= Level2 {
			l[g.Token] = recentGrant{g.Pool, g.Tenant, h.t, h.revision}
		}
	}
}
