package apitest

import (
	"fmt"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

const operatedPolicy = `
pools:
- name: email
  lanes: [{name: transactional}, {name: marketing}]
  categories: {otp: transactional, ads: marketing}
  buckets:
  - {name: provider, scope: POOL, capacity: 100, refill: 1, period: 1h}
  - {name: endpoint, scope: KEY, key: endpoint, capacity: 9, refill: 1, period: 1h}
  - {name: host, scope: KEY, key: host, all_tenants: true, capacity: 9, refill: 1, period: 1h}
  - {name: month, scope: TENANT, capacity: 100, window: MONTH}
- name: sms
`

func startOperated(t *testing.T) *guarded {
	g := startGuarded(t)
	_, p, err := policy.Load("policy.yaml", []byte(operatedPolicy))
	if err != nil {
		t.Fatal(err)
	}
	g.store.apply(raftstore.Request{Op: admission.ApplyPolicy{Policy: p, ExpectedRevision: admission.AnyRevision, Force: true}})
	return g
}

func TestWhatReachesBeyondATenantNeedsNoTenantScope(t *testing.T) {
	g := startOperated(t)
	key := func(bucket, tenant string) *admitv1.ResumeRequest {
		return &admitv1.ResumeRequest{Target: &admitv1.ResumeRequest_Key{Key: &admitv1.KeyTarget{Bucket: bucket, Tenant: tenant, Value: "v"}}}
	}
	group := func(tenant string) *admitv1.ResumeRequest {
		return &admitv1.ResumeRequest{Target: &admitv1.ResumeRequest_Group{Group: &admitv1.GroupTarget{Tenant: tenant, Group: "g"}}}
	}
	for want, requests := range map[codes.Code][]*admitv1.ResumeRequest{
		codes.OK: {key("endpoint", "acme"), group("acme")},
		codes.PermissionDenied: {
			key("endpoint", "rival"), key("host", "acme"), key("host", ""), group("rival"),
			{Target: &admitv1.ResumeRequest_Lane{Lane: "marketing"}}, {Target: &admitv1.ResumeRequest_Bucket{Bucket: "provider"}},
		},
	} {
		for _, req := range requests {
			req.Pool = "email"
			_, err := g.follower.Policy.Resume(g.as("tenant-operator"), req)
			wantCode(t, fmt.Sprint("a tenant's operator: ", req), err, want)
			_, err = g.follower.Policy.Resume(g.as("operator"), req)
			wantCode(t, fmt.Sprint("an operator: ", req), err, codes.OK)
		}
	}
	everywhere := &admitv1.DeleteTenantRequest{Tenant: "acme", AllPools: true, DryRun: true}
	for caller, want := range map[string]codes.Code{"sms-operator": codes.PermissionDenied, "tenant-operator": codes.OK} {
		_, err := g.follower.Policy.DeleteTenant(g.as(caller), everywhere)
		wantCode(t, caller+" deletes from every pool", err, want)
	}
}

func TestATenantsOperatorRevokesOnlyItsPermits(t *testing.T) {
	g := startOperated(t)
	fences := map[string]int64{}
	for _, tenant := range []string{"acme", "rival"} {
		resp, err := g.leader.Acquire(g.as("admin"), &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, Category: "otp", WorkerId: "w"})
		wantCode(t, "Acquire", err, codes.OK)
		fences[tenant] = resp.GetDecision().GetPermit().GetFence()
	}
	revoke := func(fence int64) (int32, error) {
		resp, err := g.follower.Policy.RevokePermits(g.as("tenant-operator"),
			&admitv1.RevokePermitsRequest{Pool: "email", Target: &admitv1.RevokePermitsRequest_Fence{Fence: fence}})
		return resp.GetRevoked(), err
	}
	for name, fence := range map[string]int64{"another tenant's": fences["rival"], "one that is not granted yet": fences["rival"] + 1} {
		_, err := revoke(fence)
		wantCode(t, name, err, codes.PermissionDenied)
	}
	_, err := g.follower.Policy.RevokePermits(g.as("tenant-operator"),
		&admitv1.RevokePermitsRequest{Pool: "email", Target: &admitv1.RevokePermitsRequest_WorkerId{WorkerId: "w"}})
	wantCode(t, "a worker's", err, codes.PermissionDenied)
	for _, want := range []int32{1, 0} {
		if revoked, err := revoke(fences["acme"]); revoked != want || err != nil {
			t.Errorf("its own: revoked %d, %v; want %d", revoked, err, want)
		}
	}
}

func TestABulkCancelStaysInScope(t *testing.T) {
	g := startOperated(t)
	_, err := g.leader.Due.Schedule(g.as("producer"), &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{
		{Tenant: "acme", Key: "a", Group: "june", Category: "ads"}, {Tenant: "acme", Key: "b", Group: "june", Category: "otp"},
		{Tenant: "rival", Key: "a", Group: "june", Category: "ads"},
	}})
	wantCode(t, "Schedule", err, codes.OK)
	const denied = -1
	for _, c := range []struct {
		caller, group, category string
		want                    int64
	}{
		{"operator", "june", "", 3}, {"tenant-operator", "june", "", 2}, {"tenant-producer", "june", "", 2},
		{"ads-producer", "june", "ads", 2}, {"ads-producer", "june", "", denied}, {"tenant-operator", "", "", denied},
	} {
		resp, err := g.follower.Due.CancelEntries(g.as(c.caller), &admitv1.CancelEntriesRequest{Pool: "email", Group: c.group, Category: c.category, DryRun: true})
		got := resp.GetCancelled()
		if status.Code(err) == codes.PermissionDenied {
			got = denied
		}
		if got != c.want {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
}

func TestAReaderTriesAPolicyInADryRun(t *testing.T) {
	g := startOperated(t)
	g.permit("acme", "otp") // so that removing the pool would drain it, and erase usage
	try := func(caller string, pools ...string) (*admitv1.ApplyPolicyResponse, error) {
		req := &admitv1.ApplyPolicyRequest{Policy: &admitv1.Policy{}, DryRun: true, Drain: true, Force: true}
		for _, name := range pools {
			req.Policy.Pools = append(req.Policy.Pools, &admitv1.Pool{Name: name, MaxActive: new(int64(7))})
		}
		return g.follower.Policy.ApplyPolicy(g.as(caller), req)
	}
	before := g.proposals()
	for _, caller := range []string{"reader", "operator"} {
		if resp, err := try(caller, "sms"); err != nil || len(resp.GetDraining()) != 1 || len(resp.GetErased()) != 1 {
			t.Errorf("%s: got %v, %v", caller, resp, err)
		}
	}
	if resp, err := try("sms-reader", "sms"); err != nil || !resp.GetChanged() || len(resp.GetDraining())+len(resp.GetErased()) > 0 {
		t.Errorf("a reader of one pool: got %v, %v", resp, err)
	}
	_, err := try("sms-reader", "sms", "email")
	wantCode(t, "a pool out of scope", err, codes.PermissionDenied)
	for _, caller := range []string{"tenant-reader", "tenant-operator", "dispatcher", "producer"} {
		_, err := try(caller, "sms")
		wantCode(t, caller, err, codes.PermissionDenied)
	}
	if g.proposals() != before {
		t.Error("a dry run was proposed")
	}
}
