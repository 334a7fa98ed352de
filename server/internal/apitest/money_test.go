package apitest

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func policyInMoney(meter string) *admitv1.ApplyPolicyRequest {
	return &admitv1.ApplyPolicyRequest{Policy: &admitv1.Policy{Pools: []*admitv1.Pool{{Name: "llm", Buckets: []*admitv1.Bucket{
		{Name: "spend", Scope: admitv1.Bucket_TENANT, Meter: meter, Money: "50.00", RefillMoney: "0.25", Period: durationpb.New(time.Hour)},
		{Name: "calls", Scope: admitv1.Bucket_TENANT, Capacity: proto.Int64(5), OneShot: true},
	}}}}}
}

func TestApplyPolicyTakesMoney(t *testing.T) {
	h := start(t, NewStore())
	_, err := h.Policy.ApplyPolicy(Soon(t), policyInMoney("input"))
	if got := tell(t, err); got.code != codes.InvalidArgument || !strings.Contains(got.fields, "pools[0].buckets[0].money") {
		t.Errorf("another meter: got %+v", got)
	}
	if _, err := h.Policy.ApplyPolicy(Soon(t), policyInMoney("money")); err != nil {
		t.Fatal(err)
	}
	got, err := h.Policy.GetPool(Soon(t), &admitv1.GetPoolRequest{Pool: "llm"})
	if err != nil {
		t.Fatal(err)
	}
	if b := got.GetPool().GetBuckets()[0]; b.GetCapacity() != 50_000_000 || b.GetRefill() != 250_000 || b.GetMoney() != "" {
		t.Errorf("got %v", b)
	}
}

func TestTenantsTakeMoney(t *testing.T) {
	for field, set := range map[string]func(*harness, *admitv1.Tenant) error{
		"rows[0].tenant": func(h *harness, tenant *admitv1.Tenant) error {
			_, err := h.Policy.PutTenants(Soon(t), &admitv1.PutTenantsRequest{Pool: "llm", Rows: []*admitv1.TenantPut{{Tenant: tenant}}})
			return err
		},
		"tenant": func(h *harness, tenant *admitv1.Tenant) error {
			_, err := h.Policy.UpdateTenant(Soon(t), &admitv1.UpdateTenantRequest{Pool: "llm", Tenant: tenant})
			return err
		},
	} {
		h := start(t, NewStore())
		if _, err := h.Policy.ApplyPolicy(Soon(t), policyInMoney("money")); err != nil {
			t.Fatal(err)
		}
		with := func(bucket string, own *admitv1.BucketOverride) *admitv1.Tenant {
			return &admitv1.Tenant{Id: "acme", Buckets: map[string]*admitv1.BucketOverride{bucket: own}}
		}
		if got := tell(t, set(h, with("calls", &admitv1.BucketOverride{Money: "7.50"}))); got.code != codes.InvalidArgument || got.fields != field+".buckets[calls].money" {
			t.Errorf("%s, another meter: got %+v", field, got)
		}
		if err := set(h, with("spend", &admitv1.BucketOverride{Money: "7.50", RefillMoney: "0.50"})); err != nil {
			t.Fatal(err)
		}
		granted, err := h.Acquire(Soon(t), &admitv1.AcquireRequest{Pool: "llm", Tenant: "acme", Costs: map[string]int64{"money": 1_000_000}, ReportLimits: true})
		if err != nil || len(granted.GetLimits()) == 0 {
			t.Fatalf("got %v, %v", granted, err)
		}
		if l := granted.GetLimits()[0]; l.GetCapacity() != 7_500_000 || l.GetFullIn().AsDuration() != 2*time.Hour {
			t.Errorf("%s: got %v, want 7.50 that refills 1.00 in two hours", field, l)
		}
	}
}
