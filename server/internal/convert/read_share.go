package convert

import (
	"github.com/admitd/admit/admission"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

func ReadLeaseShare(in *admitv1alpha1.LeaseShareRequest) (*admission.LeaseShare, error) {
	c := NewChecker()
	op := &admission.LeaseShare{
		Pool:     c.name("pool", in.GetPool()),
		Tenant:   c.identity("tenant", in.GetTenant()),
		Category: c.text("category", in.GetCategory(), maxLabelBytes),
		Tokens:   c.Between("tokens", in.GetTokens(), 1, MaxCost),
		Node:     c.node("node", in.GetNode()),
	}
	if in.GetNode() == nil {
		c.Fail("node", "is required")
	}
	return op, c.Err()
}
