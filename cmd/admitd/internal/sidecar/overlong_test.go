package sidecar

import (
	"strings"
	"testing"

	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAnOverlongRequestIsRefusedByTheSidecar(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		w := m.worker()
		_, batchErr := w.BatchAcquire(t.Context(), &admitv1.BatchAcquireRequest{Requests: make([]*admitv1.AcquireRequest, 5000)})
		_, passedErr := admitv1.NewDueWorkServiceClient(w).Schedule(t.Context(), &admitv1.ScheduleRequest{Entries: make([]*admitv1.EntrySpec, 5000)})
		session, err := admitv1.NewSessionServiceClient(w).Session(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_ = session.Send(&admitv1.SessionRequest{Calls: make([]*admitv1.SessionCall, 5000)}) // Recv reports the error
		_, sessionErr := session.Recv()
		for field, err := range map[string]error{"requests": batchErr, "entries": passedErr, "calls": sessionErr} {
			if errinfo.Reason(err) != errinfo.InvalidField || !strings.Contains(err.Error(), field+": has 5000 items, at most 1000") {
				t.Errorf("%s: got %v", field, err)
			}
		}
	})
}
