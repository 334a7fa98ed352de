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

func oneJob() *admitv1.ScheduleRequest {
	return &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{{Tenant: "acme", Key: "k"}}}
}

func TestScheduleIsRetriedUnderOneID(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		m.node.hook(func(_ context.Context, n int, _ any) error {
			if n == 1 {
				return refusal(codes.Unavailable, errinfo.OutcomeUnknown, nil)
			}
			return nil
		})
		_, err := admitv1.NewDueWorkServiceClient(m.worker()).Schedule(t.Context(), oneJob())
		got := seen[*admitv1.ScheduleRequest](m.node)
		if err != nil || len(got) != 2 || !strings.HasPrefix(got[0].RequestId, "admit-retry-") || got[0].RequestId != got[1].RequestId {
			t.Errorf("sent %v, error %v; want two tries with one ID", got, err)
		}
	})
}

// UNAVAILABLE would invite the worker to send the call again, which the sidecar would give another ID.
func TestScheduleWithoutAnIDIsAbortedIfItsOutcomeStaysUnknown(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		m.node.hook(func(context.Context, int, any) error { return refusal(codes.Unavailable, errinfo.OutcomeUnknown, nil) })
		_, err := admitv1.NewDueWorkServiceClient(m.worker()).Schedule(t.Context(), oneJob())
		if status.Code(err) != codes.Aborted {
			t.Errorf("got %v, want ABORTED", err)
		}
	})
}

func TestRunNowIsSentOnce(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		m.node.hook(func(_ context.Context, n int, _ any) error {
			if n == 1 {
				return refusal(codes.Unavailable, errinfo.OutcomeUnknown, nil)
			}
			return nil
		})
		jobs, req := admitv1.NewDueWorkServiceClient(m.worker()), &admitv1.RunNowRequest{Pool: "email", Tenant: "acme", Key: "k"}
		_, err := jobs.RunNow(t.Context(), req)
		if got := seen[*admitv1.RunNowRequest](m.node); status.Code(err) != codes.Aborted || len(got) != 1 {
			t.Errorf("sent %v, error %v; want one try and ABORTED", got, err)
		}
		if resp, err := jobs.RunNow(t.Context(), req); !resp.GetRunning() {
			t.Errorf("got %v, %v; want the node's response", resp, err)
		}
	})
}
