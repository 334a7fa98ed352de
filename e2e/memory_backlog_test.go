package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/dev/mark"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// On three small nodes, one tenant floods the lower lane, twenty medium ones follow, the provider is down, and all nodes
// restart. Throughout, a small tenant's new users and urgent jobs are served, and so are the large tenant's users.
func TestABacklogGetsNothingElseRefused(t *testing.T) {
	mark.Nightly(t, "fills three nodes")
	m := startMemoryTrial(t)
	for i := range 21 {
		tenant := fmt.Sprint("tenant-", i)
		newsletters := jobsLike(func(e *admitv1.EntrySpec) { e.Tenant, e.Category, e.Dedupe = tenant, "run", true })
		for refused := false; !refused; {
			refused = newsletters(m)
			m.serveShop()
		}
	}
	for range 100 {
		m.failJobs()
		m.serveShop()
	}
	m.checkPeaks("while the provider is down")
	m.restartAll()
	m.serveShop()
}

// failJobs claims jobs of the lower lane, and fails them as if the provider were down.
func (m *memoryTrial) failJobs() {
	resp, err := m.api.Admission().NextDue(m.t.Context(), &admitv1.NextDueRequest{
		Pool: "main", Lanes: []string{"run"}, MaxItems: 1000, WorkerId: m.id(), MaxWait: durationpb.New(10 * time.Second),
	})
	m.check("NextDue", err)
	req := &admitv1.BatchReleaseRequest{}
	for _, c := range resp.GetClaims() {
		req.Requests = append(req.Requests, &admitv1.ReleaseRequest{Token: c.GetPermit().GetToken(), Outcome: admitv1.Outcome_OUTCOME_FAILED, FailureCode: "http.503"})
	}
	_, err = m.api.Admission().BatchRelease(m.t.Context(), req)
	m.check("BatchRelease", err)
}

// serveShop requires that a new user of the shop and of the largest tenant gets a permit, and that the shop's urgent job
// is accepted and claimed.
func (m *memoryTrial) serveShop() {
	m.t.Helper()
	ctx, cancel := context.WithTimeout(m.t.Context(), time.Minute)
	defer cancel()
	for _, tenant := range []string{"shop", "tenant-0"} {
		got, err := m.api.Admission().Acquire(ctx, &admitv1.AcquireRequest{
			Pool: "main", Tenant: tenant, Category: "user", RateOnly: true, Keys: map[string]string{"user": m.id()},
		})
		if err != nil || got.GetDecision().GetShed() != nil {
			m.t.Fatalf("a user of %s: %v, %v", tenant, got.GetDecision(), err)
		}
	}
	_, err := m.api.Schedule(ctx, &admitv1.ScheduleRequest{Pool: "main", Entries: []*admitv1.EntrySpec{{Tenant: "shop", Key: m.id(), Category: "kept", Dedupe: true}}})
	m.check("the shop's job", err)
	due, err := m.api.Admission().NextDue(ctx, &admitv1.NextDueRequest{Pool: "main", MaxItems: 1, MaxWait: durationpb.New(10 * time.Second)})
	if err != nil || len(due.GetClaims()) != 1 || due.GetClaims()[0].GetPermit().GetTenant() != "shop" {
		m.t.Fatalf("the poll for the shop's job: %v, %v", due, err)
	}
	_, err = m.api.Admission().Release(ctx, &admitv1.ReleaseRequest{Token: due.GetClaims()[0].GetPermit().GetToken(), Outcome: admitv1.Outcome_OUTCOME_DONE})
	m.check("the shop's release", err)
}
