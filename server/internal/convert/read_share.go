package convert

import (
	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/apilimit"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

func ReadLeaseShare(in *admitv1alpha1.LeaseShareRequest) (*admission.LeaseShare, error) {
	c := NewChecker()
	return c.leaseShare("", in), c.Err()
}

func ReadLeaseRuleShare(in *admitv1alpha1.LeaseRuleShareRequest) (*admission.LeaseShare, error) {
	c := NewChecker()
	return c.leaseRuleShare(in), c.Err()
}

func ReadCheckRuleShares(in *admitv1alpha1.CheckRuleSharesRequest) (ops []*admission.LeaseShare, err error) {
	c := NewChecker()
	if c.Count("requests", len(in.GetRequests()), MaxItems) {
		for i, r := range in.GetRequests() {
			ops = append(ops, c.In("requests", i).leaseRuleShare(r))
		}
	}
	return ops, c.Err()
}

func ReadGetRules(in *admitv1alpha1.GetRulesRequest) (domain string, err error) {
	c := NewChecker()
	if in.GetDomain() == "" {
		c.Fail("domain", "is required")
	}
	return in.GetDomain(), c.Err()
}

func (c Checker) leaseShare(prefix string, in *admitv1alpha1.LeaseShareRequest) *admission.LeaseShare {
	op := &admission.LeaseShare{
		Pool:     c.name(prefix+"pool", in.GetPool()),
		Tenant:   c.tenant(prefix+"tenant", in.GetTenant()),
		Category: c.text(prefix+"category", in.GetCategory(), maxLabelBytes),
		Tokens:   c.Between(prefix+"tokens", in.GetTokens(), 1, MaxCost),
		Node:     c.node(prefix+"node", in.GetNode()),
	}
	if in.GetNode() == nil {
		c.Fail(prefix+"node", "is required")
	}
	return op
}

func (c Checker) leaseRuleShare(in *admitv1alpha1.LeaseRuleShareRequest) *admission.LeaseShare {
	op := c.leaseShare("lease.", in.GetLease())
	if c.Count("buckets", len(in.GetBuckets()), apilimit.RuleBuckets) {
		for _, name := range in.GetBuckets() {
			c.name("buckets", name)
		}
		op.Buckets = admission.NewNames(in.GetBuckets())
	}
	return op
}
