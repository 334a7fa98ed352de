package sidecar

import (
	"context"
	"testing"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestUndeliveredGrantsAreRefunded(t *testing.T) {
	req := &admitv1.AcquireRequest{Pool: "llm", Tenant: "acme", Costs: claimCosts}
	for name, call := range map[string]func(context.Context, *conn){
		"Acquire": func(ctx context.Context, w *conn) { _, _ = w.Acquire(ctx, req) },
		"BatchAcquire": func(ctx context.Context, w *conn) {
			_, _ = w.BatchAcquire(ctx, &admitv1.BatchAcquireRequest{Requests: []*admitv1.AcquireRequest{req}})
		},
		"NextDue": func(ctx context.Context, w *conn) { _, _ = w.NextDue(ctx, due) },
	} {
		t.Run(name, func(t *testing.T) {
			onAMachine(t, Options{Grace: 5 * time.Second}, func(t *testing.T, m *machine) {
				w, answer := m.worker(), make(chan struct{})
				m.node.hook(func(context.Context, int, any) error {
					<-answer
					return nil
				})
				go call(t.Context(), w)
				goes(time.Millisecond)
				w.cut()
				goes(time.Millisecond)
				close(answer)
				goes(10 * time.Millisecond)
				wantReleasedAs(t, m, admitv1.Outcome_OUTCOME_NOT_STARTED)
			})
		})
	}
}

// The worker may have used the tokens before it left.
func TestDeliveredGrantsKeepTheirMeters(t *testing.T) {
	onAMachine(t, Options{Grace: 5 * time.Second}, func(t *testing.T, m *machine) {
		w := m.worker()
		w.acquire(t, &admitv1.AcquireRequest{Pool: "llm", Tenant: "acme", Costs: claimCosts})
		w.cut()
		goes(6 * time.Second)
		wantReleasedAs(t, m, admitv1.Outcome_OUTCOME_FAILED)
	})
}

// wantReleasedAs checks for one release without costs, whose outcome therefore decides the refund.
func wantReleasedAs(t *testing.T, m *machine, want admitv1.Outcome) {
	t.Helper()
	got := seen[*admitv1.BatchReleaseRequest](m.node)
	if len(got) != 1 || got[0].GetRequests()[0].GetOutcome() != want || len(got[0].GetRequests()[0].GetActualCosts()) > 0 {
		t.Errorf("released %v, want %v without actual costs", got, want)
	}
}
