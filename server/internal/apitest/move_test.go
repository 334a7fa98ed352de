package apitest

import (
	"strings"
	"testing"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

func TestEnvoyDoesNotFailOpenForAMovedPool(t *testing.T) {
	e := startEdge(t)
	_, core, err := policy.Load("edge", []byte(strings.Replace(edgePolicy, "  envoy:\n", "  envoy:\n    domain: front\n", 1)))
	if err != nil {
		t.Fatal(err)
	}
	apply := func(op admission.Op) { e.store.apply(raftstore.Request{Op: op}) }
	check := func(when any) {
		t.Helper()
		for domain, want := range map[string]string{"front": "OVER_LIMIT", "watched": "OK", "unknown": "UNKNOWN"} {
			got, err := e.ShouldRateLimit(t.Context(), &ratelimitv3.RateLimitRequest{
				Domain: domain, Descriptors: []*rlDescriptor{entries("generic_key", "site"), entries("k", "v")},
			})
			if got.GetOverallCode().String() != want || (err != nil) != (domain == "unknown") {
				t.Errorf("%v: domain %s got %v, %v; want %s", when, domain, got, err, want)
			}
		}
	}
	apply(admission.Upgrade{Level: admission.LatestLevel()})
	apply(admission.ApplyPolicy{Policy: core, ExpectedRevision: admission.AnyRevision})
	for phase := admission.MovePaused; phase <= admission.MoveDeleting; phase++ {
		apply(&admission.MovePool{Pool: "edge", Phase: phase, To: "new:7420"})
		apply(&admission.MovePool{Pool: "watched", Phase: phase, To: "new:7420"})
		check(phase)
	}
	for range 5 { // it is refused until the data is deleted
		apply(admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{{Name: "rest"}}}, ExpectedRevision: admission.AnyRevision})
	}
	if _, err := e.h.Policy.GetPool(t.Context(), &admitv1.GetPoolRequest{Pool: "rest"}); err != nil {
		t.Fatal(err)
	}
	check("removed from the policy")
}

func TestInvalidStepsOfAMove(t *testing.T) {
	e := startEdge(t)
	for _, req := range []*admitv1.MovePoolRequest{
		{},
		{Step: admitv1.MovePoolRequest_STEP_START},
		{Step: admitv1.MovePoolRequest_STEP_START, To: "a:1\nb:1"},
		{Step: admitv1.MovePoolRequest_STEP_START, To: strings.Repeat("a", 401)},
		{Step: admitv1.MovePoolRequest_STEP_SEAL, To: "a:1"},
		{Step: admitv1.MovePoolRequest_STEP_SEAL, Force: true},
	} {
		req.Pool = "edge"
		if _, err := e.h.Policy.MovePool(t.Context(), req); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%v: %v", req, err)
		}
	}
}
