package apitest

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestRunNow(t *testing.T) {
	h, _ := startWithPolicy(t)
	h.die(t, "acme", "dead")
	later := &admitv1.ScheduleRequest{Pool: "email"}
	for _, key := range []string{"one", "poll-1", "poll-2"} {
		later.Entries = append(later.Entries, &admitv1.EntrySpec{Tenant: "acme", Key: key, Category: "otp", Due: &admitv1.EntrySpec_DueIn{DueIn: durationpb.New(time.Hour)}})
	}
	if _, err := h.Due.Schedule(Soon(t), later); err != nil {
		t.Fatal(err)
	}
	for _, running := range []bool{false, true} {
		got, err := h.Due.RunNow(Soon(t), &admitv1.RunNowRequest{Pool: "email", Tenant: "acme", Key: "one"})
		if err != nil || got.GetRunning() != running {
			t.Fatalf("got %v, %v", got, err)
		}
		if poll, err := h.NextDue(Soon(t), &admitv1.NextDueRequest{Pool: "email", MaxItems: 9}); err != nil || (len(poll.GetClaims()) == 1) == running {
			t.Fatalf("got %v, %v", poll, err)
		}
	}
	for _, c := range []struct {
		dry  bool
		want int64
	}{{true, 2}, {false, 2}, {false, 0}} {
		got, err := h.Due.RunEntriesNow(Soon(t), &admitv1.RunEntriesNowRequest{Pool: "email", KeyPrefix: "poll-", DryRun: c.dry})
		if err != nil || got.GetMadeDue() != c.want || (len(got.GetExamples()) > 0) != c.dry {
			t.Errorf("%+v: got %v, %v", c, got, err)
		}
	}

	_, err := h.Due.RunNow(Soon(t), &admitv1.RunNowRequest{Pool: "email", Tenant: "acme", Key: "dead"})
	wantCode(t, "a dead letter", err, codes.NotFound)
	_, err = h.Due.RunNow(Soon(t), &admitv1.RunNowRequest{Pool: "email", Tenant: "acme"})
	wantCode(t, "no key", err, codes.InvalidArgument)
	_, err = h.Due.RunEntriesNow(Soon(t), &admitv1.RunEntriesNowRequest{Pool: "email"})
	wantCode(t, "no filter", err, codes.InvalidArgument)
}
