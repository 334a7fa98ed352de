package ratelimit

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	"github.com/admitd/admit/internal/share"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// sharedRules returns the rules that leased tokens can grant: the enforced ones whose buckets all have
// `share`. It maps each rule's name to its comma-separated buckets.
func sharedRules(p *admission.PoolPolicy) map[string]string {
	unshared := func(name string) bool {
		return !slices.ContainsFunc(p.Buckets, func(b admission.BucketPolicy) bool { return b.Name == name && b.Share.Max > 0 })
	}
	rules := map[string]string{}
	for _, r := range p.Envoy {
		if !p.Shadow && !r.Shadow && len(r.Buckets) > 0 && !slices.ContainsFunc(r.Buckets, unshared) {
			rules[r.Name] = strings.Join(r.Buckets, ",")
		}
	}
	return rules
}

// SharedDomain compiles a pool that a node sent. It returns nil if leased tokens can grant none of its
// rules, or if the pool cannot be converted or has unknown fields. Those come from a newer node, and could
// change what a request takes.
func SharedDomain(pool *admitv1.Pool) *Domain {
	known := &admitv1.Pool{}
	data, err := proto.Marshal(pool)
	if err != nil || (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, known) != nil || !proto.Equal(pool, known) {
		return nil
	}
	p, violations := policy.FromProto(&admitv1.Policy{Pools: []*admitv1.Pool{known}})
	if len(violations) > 0 {
		return nil
	}
	if d := NewDomain(&p.Pools[0]); len(d.shared) > 0 {
		return d
	}
	return nil
}

// FromShares grants the whole request from leased tokens, or returns nil and charges nothing. revision is the
// revision of the policy that q was matched against.
func (q *RateLimitQuery) FromShares(ctx context.Context, cache *share.Cache, revision int64) []JudgedDescriptor {
	charges := q.charges()
	if charges == nil {
		return nil
	}
	taken := cache.TakeAll(ctx, revision, charges)
	if taken == nil {
		return nil
	}
	levels := make([][]admission.TakeLevel, len(taken))
	for i := range taken {
		for _, l := range taken[i] {
			levels[i] = append(levels[i], admission.TakeLevel{
				Bucket: l.GetBucket(), Capacity: l.GetCapacity(), Refill: l.GetRefill(), Period: l.GetPeriod().AsDuration(), Left: l.Left, FullIn: l.FullIn(),
				NextIn: l.NextIn(), Scope: q.scopes[l.GetBucket()], Kind: admission.KindRate, Window: rateWindow(l.GetCapacity(), l.GetRefill(), l.GetPeriod().AsDuration()),
			})
		}
	}
	return q.Judged(&admission.TakeResult{Held: make([]*admission.Shed, len(charges))}, levels)
}

// rateWindow returns the TakeLevel.Window of a refilling bucket with these numbers, rounded to microseconds.
func rateWindow(capacity, refill int64, period time.Duration) time.Duration {
	const longest = 100 * 365 * 24 * time.Hour
	return time.Duration(min(float64(period)*float64(capacity)/float64(max(refill, 1)), float64(longest))).Round(time.Microsecond)
}

// charges returns the leased tokens to spend for each of q.Op.Parts, or nil if the cluster must decide any part.
// It also returns nil if there are no parts: such a request uses no token lease, and only a lease proves that the
// rules are current.
func (q *RateLimitQuery) charges() (charges []share.Charge) {
	for i, at := range q.parts {
		if at < 0 {
			continue
		}
		part, rule := &q.Op.Parts[at], q.rules[i].Name
		buckets, shared := q.shared[rule]
		if !shared || part.Tokens <= 0 {
			return nil
		}
		key := share.Key{Pool: q.Op.Pool, Tenant: cmp.Or(part.Tenant, admission.RuleTenantPrefix+rule), Category: part.Category, Buckets: buckets}
		charges = append(charges, share.Charge{Key: key, Tokens: part.Tokens})
	}
	return charges
}
