package convert

import (
	"slices"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func WriteApplied(r *admission.PolicyResult) *admitv1.ApplyPolicyResponse {
	out := &admitv1.ApplyPolicyResponse{Revision: r.Revision, Changed: r.Changed}
	for _, d := range r.Draining {
		out.Draining = append(out.Draining, &admitv1.Draining{Pool: d.Pool, Lane: d.Lane, Permits: d.Permits, Entries: d.Jobs, Waiting: d.Waiting})
	}
	for _, u := range r.Erased {
		out.Erased = append(out.Erased, policy.ErasedToProto(u))
	}
	for _, d := range r.Deleted {
		out.Deleted = append(out.Deleted, &admitv1.DeletedData{Pool: d.Pool, Kind: d.Kind, Count: d.Count})
	}
	return out
}

func WritePolicy(r admission.RevisionRow) *admitv1.GetPolicyResponse {
	out := &admitv1.GetPolicyResponse{Policy: policy.ToProto(r.Policy), Revision: r.Revision}
	if r.Revision > 0 {
		out.AppliedAt = writeWall(r.AppliedAt)
	}
	return out
}

// WritePool returns a pool's policy without its tenants and Envoy settings, or nil if there
// is no such pool.
func WritePool(p admission.Policy, name string) *admitv1.Pool {
	out := writePoolWhere(p, func(pool admission.PoolPolicy) bool { return pool.Name == name })
	if out != nil {
		out.Envoy = nil
	}
	return out
}

// WriteRules returns the pool of an Envoy domain without its tenants, or nil.
func WriteRules(p admission.Policy, domain string) *admitv1.Pool {
	return writePoolWhere(p, func(pool admission.PoolPolicy) bool { return pool.EnvoyDomain() == domain })
}

func writePoolWhere(p admission.Policy, matches func(admission.PoolPolicy) bool) *admitv1.Pool {
	i := slices.IndexFunc(p.Pools, matches)
	if i < 0 {
		return nil
	}
	pool := p.Pools[i]
	pool.Overrides = nil // there may be thousands
	out := policy.ToProto(admission.Policy{Pools: []admission.PoolPolicy{pool}}).GetPools()[0]
	out.Tenants = nil
	return out
}

// WriteRevisions lists policy revisions newest first. all must be sorted oldest first.
func WriteRevisions(all []admission.RevisionRow) *admitv1.ListRevisionsResponse {
	out := &admitv1.ListRevisionsResponse{}
	for i, r := range slices.Backward(all) {
		var before admission.Policy
		if i > 0 {
			before = all[i-1].Policy
		}
		out.Revisions = append(out.Revisions, &admitv1.PolicyRevision{
			Revision: r.Revision, AppliedAt: writeWall(r.AppliedAt), ChangedPools: r.Policy.ChangedPools(before),
			AppliedBy: r.AppliedBy,
		})
	}
	return out
}
