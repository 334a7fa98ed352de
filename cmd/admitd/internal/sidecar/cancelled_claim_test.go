package sidecar

import (
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// The worker never renews, so it does not learn of the cancel and goes on.
func TestACancelledClaimHoldsItsKeyUntilItsWorkerReleasesIt(t *testing.T) {
	const ttl = 2 * time.Second
	s := newSecured(t)
	due := admitv1.NewDueWorkServiceClient(calls(t, s.sidecar.Addr()))
	scheduleAndPoll := func(wait time.Duration) []*admitv1.Claim {
		t.Helper()
		if _, err := due.Schedule(soon(t), &admitv1.ScheduleRequest{Pool: "held", Entries: []*admitv1.EntrySpec{{Tenant: "acme", Key: "k"}}}); err != nil {
			t.Fatal(err)
		}
		resp, err := s.worker.NextDue(soon(t), &admitv1.NextDueRequest{Pool: "held", Tenant: "acme", Ttl: durationpb.New(ttl), MaxWait: durationpb.New(wait)})
		if err != nil {
			t.Fatal(err)
		}
		return resp.GetClaims()
	}
	first := scheduleAndPoll(0)[0]
	if _, err := due.Unschedule(soon(t), &admitv1.UnscheduleRequest{Pool: "held", Tenant: "acme", Key: "k"}); err != nil {
		t.Fatal(err)
	}
	if got := scheduleAndPoll(2 * ttl); len(got) != 0 {
		t.Fatalf("a second run started: %v", got)
	}
	if _, err := s.worker.Release(soon(t), &admitv1.ReleaseRequest{Token: first.GetPermit().GetToken()}); err != nil {
		t.Fatal(err)
	}
	if got := scheduleAndPoll(ttl); len(got) != 1 {
		t.Errorf("after the release: %v", got)
	}
}
