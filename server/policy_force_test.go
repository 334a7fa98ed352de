package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
)

func TestForceIsAudited(t *testing.T) {
	const audited = `policy=2 erased="p/trial=3" force=true`
	store := apitest.NewStore()
	store.ApplyOp(admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{{
		Name: "p", Buckets: []admission.BucketPolicy{{Name: "trial", Scope: admission.ScopePool, Capacity: 5, OneShot: true}},
	}}}})
	store.ApplyOp(&admission.Acquire{Pool: "p", Tenant: "a", Cost: 3, RateOnly: true})
	reads := reads{replica: store, router: start(t, store).server.router}
	s := &policyService{store: store, reads: reads, log: slog.New(slog.DiscardHandler)}
	req := &admitv1.ApplyPolicyRequest{Policy: &admitv1.Policy{}, Force: true, DryRun: true}
	if would, err := s.ApplyPolicy(t.Context(), req); len(would.GetErased()) != 1 {
		t.Errorf("the dry run returned %v, %v; want one erased bucket", would, err)
	}
	req.DryRun = false
	resp, err := s.ApplyPolicy(t.Context(), req)
	var line strings.Builder
	(&auditLog{handler: slog.NewTextHandler(&line, nil)}).logChange(t.Context(), "ApplyPolicy", req, resp, err)
	if !strings.Contains(line.String(), audited) {
		t.Errorf("error %v and audit line %q, want %q in it", err, &line, audited)
	}
}
