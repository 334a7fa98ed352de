package sidecar

import (
	"context"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"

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
