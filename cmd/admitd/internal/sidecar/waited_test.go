package sidecar

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestAHungRenewLosesNoPermit(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		w := m.worker()
		m.node.ttl = 300 * time.Second
		long := w.acquire(t, work)
		m.node.ttl = 10 * time.Second
		m.node.hook(func(ctx context.Context, n int, _ any) error {
			if n == 2 { // the first Renew
				<-ctx.Done()
			}
			return ctx.Err()
		})
		goes(151 * time.Second)
		short := w.acquire(t, work)
		goes(300 * time.Second)
		wantLive(t, m, long, short)
	})
}

// The fake node reports no wait, so the grant may be as old as the last attempt.
func TestWaitedCoversRetriesAndAnUnknownWaitRenewsEarly(t *testing.T) {
	onAMachine(t, Options{}, func(t *testing.T, m *machine) {
		m.node.hook(func(_ context.Context, n int, _ any) error {
			if n <= 2 {
				<-time.After(8 * time.Second)
			}
			if n == 1 {
				return refusal(codes.Unavailable, errinfo.NotLeader, nil)
			}
			return nil
		})
		sent := time.Now()
		resp, err := m.worker().NextDue(t.Context(), &admitv1.NextDueRequest{Pool: "email", MaxWait: durationpb.New(time.Minute)})
		if err != nil {
			t.Fatal(err)
		}
		if got, want := resp.GetClaims()[0].GetPermit().GetWaited().AsDuration(), time.Since(sent)-8*time.Second; got != want {
			t.Errorf("waited is %v, want %v", got, want)
		}
		goes(time.Second)
		if n := len(seen[*admitv1.RenewRequest](m.node)); n != 1 {
			t.Errorf("%d renewals, want 1", n)
		}
	})
}
