package authz

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/auth/access"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestSharedLimitsHideWhenLeasesEnd(t *testing.T) {
	worker := &access.Permissions{Role: access.Worker, Tenants: access.Scope{"acme"}}
	own, pool := &admitv1.Limit{Scope: admitv1.Limit_SCOPE_TENANT}, &admitv1.Limit{Scope: admitv1.Limit_SCOPE_POOL}
	for name, c := range map[string]struct {
		caller *access.Permissions
		shed   *admitv1.Shed
		hidden bool
	}{
		"own limit":    {worker, &admitv1.Shed{Blocking: []*admitv1.Limit{own}}, false},
		"own and pool": {worker, &admitv1.Shed{Blocking: []*admitv1.Limit{own, pool}}, true},
		"lane limit":   {worker, &admitv1.Shed{Blocking: []*admitv1.Limit{{Scope: admitv1.Limit_SCOPE_LANE}}}, true},
		"all_tenants":  {worker, &admitv1.Shed{Blocking: []*admitv1.Limit{{Scope: admitv1.Limit_SCOPE_KEY_ALL_TENANTS}}}, true},
		"share.max":    {worker, &admitv1.Shed{Reason: admitv1.Reason_REASON_POOL_RATE}, true},
		"dispatcher":   {&access.Permissions{Role: access.Dispatcher}, &admitv1.Shed{Blocking: []*admitv1.Limit{pool}}, false},
	} {
		c.shed.EarliestExpiry, c.shed.PollAfter = durationpb.New(time.Millisecond), durationpb.New(time.Millisecond)
		Redact(c.caller, &admitv1.AcquireResponse{Decision: &admitv1.Decision{Outcome: &admitv1.Decision_Shed{Shed: c.shed}}})
		if (c.shed.EarliestExpiry == nil) != c.hidden || (c.shed.PollAfter.AsDuration() == time.Second) != c.hidden {
			t.Errorf("%s: got %v, want hidden to be %t", name, c.shed, c.hidden)
		}
	}
}

func TestOnlyACredentialForEveryTenantGetsThePoolsSecret(t *testing.T) {
	for caller, want := range map[*access.Permissions]bool{
		{Role: access.Admin}: true,
		{Role: access.Dispatcher, Pools: access.Scope{"p"}}:      true,
		{Role: access.Dispatcher, Tenants: access.Scope{"acme"}}: false,
		{Role: access.Billing, Pools: access.Scope{"p"}}:         false,
		{Role: access.Reader}:                                    false,
	} {
		resp := &admitv1.GetPoolResponse{Secret: []byte("secret")}
		Redact(caller, resp)
		if got := resp.Secret != nil; got != want {
			t.Errorf("%+v gets the secret: %t, want %t", caller, got, want)
		}
	}
}
