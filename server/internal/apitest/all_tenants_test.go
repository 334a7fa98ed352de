package apitest

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

// These tests cover who may change and see a KEY bucket with all_tenants.

const hostCapacity = 100_000

// startWithHosts gives pool email a bucket for each host. It hardly refills during a test.
func startWithHosts(t *testing.T) *guarded {
	g := startGuarded(t)
	g.setHostBucket(admission.BucketPolicy{AllTenants: true, Refill: 1, Period: time.Hour})
	return g
}

func (g *guarded) setHostBucket(b admission.BucketPolicy) {
	b.Name, b.Scope, b.Key, b.Capacity = "host", admission.ScopeKey, "host", hostCapacity
	policy := admission.Policy{Pools: []admission.PoolPolicy{{Name: "email", Buckets: []admission.BucketPolicy{b}}}}
	g.store.apply(raftstore.Request{Op: admission.ApplyPolicy{Policy: policy, ExpectedRevision: admission.AnyRevision}})
}

func callTo(host, tenant string, cost int64) *admitv1.AcquireRequest {
	return &admitv1.AcquireRequest{Pool: "email", Tenant: tenant, Keys: map[string]string{"host": host}, Cost: &cost}
}

func (g *guarded) decide(req *admitv1.AcquireRequest) *admitv1.Decision {
	g.t.Helper()
	resp, err := g.leader.Acquire(g.as("admin"), req)
	wantCode(g.t, "Acquire", err, codes.OK)
	return resp.GetDecision()
}

func admissionMethod(name protoreflect.Name) protoreflect.MethodDescriptor {
	return admitv1.File_admit_v1_admission_service_proto.Services().ByName("AdmissionService").Methods().ByName(name)
}

func TestOnlyPoolFeedbackStopsAValueForAllTenants(t *testing.T) {
	g := startWithHosts(t)
	for harm, release := range map[string]*admitv1.ReleaseRequest{
		"a 429":     {Outcome: admitv1.Outcome_OUTCOME_THROTTLED, Bucket: "host", RetryAfter: durationpb.New(time.Minute)},
		"observed":  {Outcome: admitv1.Outcome_OUTCOME_DONE, Observed: map[string]int64{"host": 0}},
		"overspend": {Outcome: admitv1.Outcome_OUTCOME_DONE, ActualCost: new(int64(hostCapacity))},
	} {
		for caller, wantStopped := range map[string]bool{"worker": false, "trusted": true, "dispatcher": true} {
			for path, call := range g.paths() {
				for _, method := range []protoreflect.Name{"Release", "BatchRelease"} {
					host := strings.Join([]string{harm, caller, path, string(method)}, ", ")
					one := proto.CloneOf(release)
					one.Token = g.decide(callTo(host, "acme", 1)).GetPermit().GetToken()
					var req proto.Message = one
					if method == "BatchRelease" {
						req = &admitv1.BatchReleaseRequest{Requests: []*admitv1.ReleaseRequest{one}}
					}
					code, text := call(caller, admissionMethod(method), req)
					if code == notOnPath {
						continue
					}
					if stopped := g.decide(callTo(host, "rival", 1)).GetShed() != nil; code != codes.OK || stopped != wantStopped {
						t.Errorf("%s: got %s, and another tenant is stopped: %t\n%s", host, code, stopped, text)
					}
				}
			}
		}
	}
}

func TestATenantDoesNotSeeWhatOthersUseOfAValue(t *testing.T) {
	const used = `"77777"`
	for kind, bucket := range map[string]admission.BucketPolicy{
		"refilling": {AllTenants: true, Refill: 1, Period: time.Hour}, "sliding": {AllTenants: true, Sliding: true, Period: time.Hour},
	} {
		g := startGuarded(t)
		g.setHostBucket(bucket)
		g.decide(callTo("popular", "rival", 77_777))
		refused, granted := callTo("popular", "acme", 50_000), callTo("popular", "acme", 1)
		refused.ExplainDenial, granted.ReportLimits = true, true
		explain := admitv1.File_admit_v1_status_service_proto.Services().ByName("StatusService").Methods().ByName("Explain")
		for _, c := range []struct {
			method protoreflect.MethodDescriptor
			req    proto.Message
		}{
			{admissionMethod("Acquire"), refused},
			{admissionMethod("BatchAcquire"), &admitv1.BatchAcquireRequest{Requests: []*admitv1.AcquireRequest{refused}}},
			{explain, &admitv1.ExplainRequest{Pool: "email", Tenant: "acme", Keys: refused.Keys}},
			{explain, &admitv1.ExplainRequest{Pool: "email", Tenant: "acme", Keys: refused.Keys, Cost: refused.Cost}},
			{admissionMethod("Acquire"), granted}, // last, since it changes the usage
		} {
			for path, call := range g.paths() {
				for caller, wantShown := range map[string]bool{"worker": false, "trusted": false, "dispatcher": true} {
					code, text := call(caller, c.method, c.req)
					shown := strings.Contains(text, used) || strings.Contains(text, `"222`) // about 22,200 are left
					if code != notOnPath && (code != codes.OK || shown != wantShown) {
						t.Errorf("%s: %s over %s as %s: got %s, want the usage shown to be %t:\n%s", kind, c.method.Name(), path, caller, code, wantShown, text)
					}
				}
			}
		}
	}
}

func TestAValuePausedForAllTenantsBelongsToNone(t *testing.T) {
	g := startWithHosts(t)
	_, err := g.leader.Release(g.as("trusted"), &admitv1.ReleaseRequest{
		Token: g.decide(callTo("busy", "acme", 1)).GetPermit().GetToken(), Outcome: admitv1.Outcome_OUTCOME_THROTTLED, Bucket: "host", RetryAfter: durationpb.New(time.Minute),
	})
	wantCode(t, "Release", err, codes.OK)
	for caller, want := range map[string]int{"worker": 0, "dispatcher": 1} {
		list, err := g.leader.Policy.ListPausedKeys(g.as(caller), &admitv1.ListPausedKeysRequest{Pool: "email"})
		if err != nil || len(list.GetKeys()) != want || strings.Contains(list.String(), "acme") {
			t.Errorf("%s got %v, %v; want %d keys without a tenant", caller, list, err, want)
		}
	}
	resume := &admitv1.ResumeRequest{Pool: "email", Target: &admitv1.ResumeRequest_Key{Key: &admitv1.KeyTarget{Bucket: "host", Value: "busy"}}}
	_, err = g.leader.Policy.Resume(g.as("admin"), resume)
	wantCode(t, "Resume", err, codes.OK)
	if d := g.decide(callTo("busy", "rival", 1)); d.GetPermit() == nil {
		t.Errorf("after Resume: %v", d)
	}
	g.setHostBucket(admission.BucketPolicy{Concurrent: true})
	_, err = g.leader.Policy.Resume(g.as("admin"), resume)
	wantCode(t, "Resume without a tenant, in a bucket per tenant", err, codes.InvalidArgument)
}

func TestNoTenantHasItsOwnLimitInABucketForAllTenants(t *testing.T) {
	g := startGuarded(t)
	admin := g.as("admin")
	raise := func(name string) *admitv1.Tenant {
		return &admitv1.Tenant{Id: "acme", Buckets: map[string]*admitv1.BucketOverride{name: {Capacity: new(int64(2 * hostCapacity))}}}
	}
	g.setHostBucket(admission.BucketPolicy{Sliding: true, Period: time.Hour})
	_, err := g.leader.Policy.UpdateTenant(admin, &admitv1.UpdateTenantRequest{Pool: "email", Tenant: raise("host")})
	wantCode(t, "UpdateTenant before all_tenants", err, codes.OK)

	g.setHostBucket(admission.BucketPolicy{Sliding: true, Period: time.Hour, AllTenants: true})
	if d := g.decide(callTo("a", "acme", hostCapacity+1)); d.GetPermit() != nil {
		t.Errorf("the earlier override is still in effect: %v", d)
	}
	status, err := g.leader.Status.GetTenant(admin, &admitv1.GetTenantRequest{Pool: "email", Tenant: "acme"})
	if err != nil || len(status.GetTenant().GetShare().GetBuckets()) > 0 {
		t.Errorf("GetTenant reports the earlier override as in effect: %v, %v", status, err)
	}
	refused := func(what string, err error) {
		if wantCode(t, what, err, codes.InvalidArgument); err != nil && !strings.Contains(err.Error(), "all_tenants") {
			t.Errorf("%s: the error does not name all_tenants: %v", what, err)
		}
	}
	for _, name := range []string{"host", "host/a"} {
		_, err = g.leader.Policy.UpdateTenant(admin, &admitv1.UpdateTenantRequest{Pool: "email", Tenant: raise(name)})
		refused("UpdateTenant of "+name, err)
		_, err = g.leader.Policy.PutTenants(admin, &admitv1.PutTenantsRequest{Pool: "email", Rows: []*admitv1.TenantPut{{Tenant: raise(name)}}})
		refused("PutTenants of "+name, err)
	}
	_, err = g.leader.Policy.CreditBucket(admin, &admitv1.CreditBucketRequest{Pool: "email", Bucket: "host", Tenant: "acme", Key: "a", Tokens: 1})
	refused("CreditBucket", err)
	_, err = g.leader.Policy.UpdateTenant(admin, &admitv1.UpdateTenantRequest{Pool: "email", Tenant: &admitv1.Tenant{Id: "acme"}, Clear: []string{"buckets.host"}})
	wantCode(t, "clearing the earlier override", err, codes.OK)
}
