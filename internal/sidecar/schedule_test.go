package sidecar

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestScheduleIsRetriedUnderOneID(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		m.node.hook(func(_ context.Context, n int, _ any) error {
			if n == 1 {
				return refusal(codes.Unavailable, errinfo.OutcomeUnknown, nil)
			}
			return nil
		})
		_, err := admitv1.NewDueWorkServiceClient(m.worker()).Schedule(t.Context(), &admitv1.ScheduleRequest{Pool: "email"})
		got := seen[*admitv1.ScheduleRequest](m.node)
		if err != nil || len(got) != 2 || !strings.HasPrefix(got[0].RequestId, "admit-retry-") || got[0].RequestId != got[1].RequestId {
			t.Errorf("sent %v, error %v; want two tries with one ID", got, err)
		}
	})
}

func TestScheduleAtLevel1DropsOnlyGeneratedIDs(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		m.node.hook(func(_ context.Context, _ int, req any) error {
			if r, _ := req.(*admitv1.ScheduleRequest); r.GetRequestId() != "" {
				return refusal(codes.FailedPrecondition, errinfo.UpgradeRequired, nil)
			}
			return nil
		})
		due := admitv1.NewDueWorkServiceClient(m.worker())
		for id, want := range map[string]codes.Code{"": codes.OK, "mine": codes.FailedPrecondition} {
			if _, err := due.Schedule(t.Context(), &admitv1.ScheduleRequest{Pool: "email", RequestId: id}); status.Code(err) != want {
				t.Errorf("request ID %q: got %v, want %v", id, err, want)
			}
		}
	})
}
