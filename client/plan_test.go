package client_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/dev/bubble"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// fakePlans returns its errors before it stores a plan.
type fakePlans struct {
	admitv1.UnimplementedPolicyServiceServer
	errs   []error
	plan   string
	period client.BillingPeriod
}

func (f *fakePlans) UpdateTenant(_ context.Context, r *admitv1.UpdateTenantRequest) (_ *admitv1.UpdateTenantResponse, err error) {
	switch {
	case len(f.errs) > 0:
		err, f.errs = f.errs[0], f.errs[1:]
	case r.GetTenant().GetPlan() != "" || slices.Contains(r.GetClear(), "plan"):
		f.plan = r.GetTenant().GetPlan()
	}
	return &admitv1.UpdateTenantResponse{}, err
}

func TestSetPlan(t *testing.T) {
	for name, tc := range map[string]struct {
		node               fakePlans
		set, plan, message string
		code               codes.Code
	}{
		"lost response": {node: fakePlans{errs: []error{refusal(codes.Unavailable, "OUTCOME_UNKNOWN", 0)}}, set: "pro", plan: "pro"},
		"default plan":  {node: fakePlans{plan: "pro"}},
		"sidecar":       {node: fakePlans{errs: []error{status.Error(codes.Unimplemented, "")}}, code: codes.Unimplemented, message: "sidecar"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				n := newNode()
				admitv1.RegisterPolicyServiceServer(n.server, &tc.node)
				n.start()
				defer n.stop()
				c := dialled(t, "node:1", map[string]*fakeNode{"node:1": n})
				defer c.Close()
				st := status.Convert(c.SetPlan(t.Context(), "api", "acme", tc.set))
				if st.Code() != tc.code || !strings.Contains(st.Message(), tc.message) || tc.node.plan != tc.plan {
					t.Errorf("got %v and plan %q, want %v with %q and plan %q", st, tc.node.plan, tc.code, tc.message, tc.plan)
				}
			})
		})
	}
}

func (f *fakePlans) SetBillingPeriod(_ context.Context, r *admitv1.SetBillingPeriodRequest) (_ *admitv1.SetBillingPeriodResponse, err error) {
	f.period = client.BillingPeriod{Bucket: r.GetBucket(), Start: r.GetStart().AsTime(), TopUp: r.GetTopUp(), Refunded: r.GetRefunded()}
	err, f.errs = f.errs[0], f.errs[1:]
	return &admitv1.SetBillingPeriodResponse{}, err
}

func TestSetBillingPeriod(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := newNode()
		fake := &fakePlans{errs: []error{refusal(codes.Unavailable, "OUTCOME_UNKNOWN", 0), nil, status.Error(codes.Unimplemented, "")}}
		admitv1.RegisterPolicyServiceServer(n.server, fake)
		n.start()
		defer n.stop()
		c := dialled(t, "node:1", map[string]*fakeNode{"node:1": n})
		defer c.Close()
		period := client.BillingPeriod{Bucket: "monthly", Start: time.Unix(1e9, 0).UTC(), TopUp: 5, Refunded: 2}
		err := c.SetBillingPeriod(t.Context(), "api", "acme", period)
		if err != nil || fake.period != period {
			t.Errorf("after a lost response: got %v and %v, want %v", err, fake.period, period)
		}
		err = c.SetBillingPeriod(t.Context(), "api", "acme", period)
		if err == nil || !strings.Contains(err.Error(), "sidecar") {
			t.Errorf("with a sidecar: got %v", err)
		}
	})
}
