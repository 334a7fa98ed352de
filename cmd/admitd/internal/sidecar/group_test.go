package sidecar

import (
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAWorkerFollowsAGroupThatOnlyAnAdminCanStop(t *testing.T) {
	s := newSecured(t)
	ok := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	worker, err := client.Dial(s.sidecar.Addr())
	ok(err)
	defer worker.Close()
	admin, err := client.Dial(s.node.GRPCAddr(), client.WithTLSFiles(s.path("ca.crt"), "", ""), client.WithToken(s.admin))
	ok(err)
	defer admin.Close()
	wantGroup := func(queued, dead int64, paused bool) {
		t.Helper()
		if g, err := worker.Group(soon(t), "held", "acme", "june"); err != nil || g.GetQueued() != queued || g.GetDead() != dead || g.GetPaused() != paused {
			t.Errorf("got %v, %v, want %d queued, %d dead and paused %t", g, err, queued, dead, paused)
		}
	}

	req := &admitv1.ScheduleRequest{Pool: "held"}
	for _, key := range []string{"a", "b", "c"} {
		req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: "acme", Key: key, Group: "june"})
	}
	_, err = worker.Schedule(soon(t), req)
	ok(err)
	poll, err := s.worker.NextDue(soon(t), &admitv1.NextDueRequest{Pool: "held", Tenant: "acme"})
	ok(err)
	_, err = s.worker.Release(soon(t), &admitv1.ReleaseRequest{Token: poll.GetClaims()[0].GetPermit().GetToken(), Outcome: admitv1.Outcome_OUTCOME_DEAD})
	ok(err)
	var keys string
	for job, err := range worker.ListJobs(soon(t), &admitv1.ListEntriesRequest{Pool: "held", Tenant: "acme", Group: "june", PageSize: 1}) {
		ok(err)
		keys += job.GetKey()
	}
	for job, err := range worker.ListDead(soon(t), &admitv1.ListDeadRequest{Pool: "held", Filter: &admitv1.DeadFilter{Tenant: "acme"}}) {
		ok(err)
		keys += job.GetKey()
	}
	if keys != "bca" {
		t.Errorf("listed %q, want b and c, and then the dead letter a", keys)
	}

	cancel := &admitv1.CancelEntriesRequest{Pool: "held", Tenant: "acme", Group: "june"}
	if _, err := worker.Group(soon(t), "held", "rival", "june"); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the group of a tenant out of scope: got %v", err)
	}
	if _, err := worker.CancelJobs(soon(t), cancel); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a worker's cancel: got %v", err)
	}
	if err := worker.PauseGroup(soon(t), "held", "acme", "june"); err == nil || !strings.Contains(err.Error(), "connect to the cluster's nodes") {
		t.Errorf("a pause through the sidecar: got %v", err)
	}
	wantGroup(2, 1, false)

	ok(admin.PauseGroup(soon(t), "held", "acme", "june"))
	wantGroup(2, 1, true)
	_, err = admin.CancelJobs(soon(t), cancel)
	ok(err)
	ok(admin.ResumeGroup(soon(t), "held", "acme", "june"))
	wantGroup(0, 0, false)
}
