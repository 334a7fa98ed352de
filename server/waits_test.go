package server

import (
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
	"github.com/admitd/admit/server/internal/limiter"
)

func TestWaitsKeepRoomForOtherTenantsAndCredentials(t *testing.T) {
	w := limiter.NewWaits(100, 0)
	fill := func(credential string, tenant func(int) string) (n int) {
		for ; n < 1000; n++ {
			if _, ok := w.Enter(credential, tenant(n), 1); !ok {
				break
			}
		}
		return n
	}
	one := func(int) string { return "noisy" }
	many := func(n int) string { return fmt.Sprint(n) }
	if got := fmt.Sprint(fill("a", one), fill("a", many), fill("b", one)); got != "100 10 10" {
		t.Errorf("a tenant, other tenants and another credential got %s", got)
	}
}

func TestALargeCallFitsFullWaitsAndLeavesRoom(t *testing.T) {
	w := limiter.NewWaits(100, 50)
	var accepted []bool
	enter := func(credential, tenant string, bytes int64) {
		_, ok := w.Enter(credential, tenant, bytes)
		accepted = append(accepted, ok)
	}
	enter("a", "noisy", 100)
	enter("a", "large", 50)
	enter("a", "next", 1)
	enter("b", "other", 10)
	if got := fmt.Sprint(accepted); got != "[true true false true]" {
		t.Errorf("accepted: %s", got)
	}
}

func TestCallsThatWaitAreLimitedByMemory(t *testing.T) {
	const room = 100_000
	h := startWith(t, apitest.NewStore(), Options{MemoryLimit: waitShare * room}, insecure.NewCredentials())
	ctx, waits := apitest.Soon(t), h.server.chains.waits
	if _, err := h.Policy.ApplyPolicy(ctx, &admitv1.ApplyPolicyRequest{Policy: apitest.Policy()}); err != nil {
		t.Fatal(err)
	}
	acquire := &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", Category: "otp", RateOnly: true, MaxWait: durationpb.New(time.Millisecond)}
	sessions := admitv1.NewSessionServiceClient(h.Conn)
	open, cancel := context.WithCancel(ctx)
	defer cancel()
	session, err := sessions.Session(open)
	if err != nil {
		t.Fatal(err)
	}
	inSession := func() *admitv1.CallStatus {
		call := &admitv1.SessionCall{Id: 1, Request: &admitv1.SessionCall_Acquire{Acquire: acquire}}
		if err := session.Send(&admitv1.SessionRequest{Calls: []*admitv1.SessionCall{call}}); err != nil {
			t.Fatal(err)
		}
		resp, err := session.Recv()
		if err != nil {
			t.Fatal(err)
		}
		return resp.GetAnswers()[0].GetFailure()
	}
	for range 30 { // more than fit at once
		_, err := h.AdmissionServiceClient.Acquire(ctx, acquire)
		if failure := inSession(); err != nil || failure != nil {
			t.Fatal(err, failure)
		}
	}

	if _, ok := waits.Enter("", "acme", room-streamBytes); !ok {
		t.Fatal("calls that have ended still count")
	}
	if inSession() == nil {
		t.Error("a session's Acquire may wait")
	}
	_, err = h.AdmissionServiceClient.NextDue(ctx, &admitv1.NextDueRequest{Pool: "email", Tenant: "acme", MaxItems: 1, MaxWait: acquire.MaxWait})
	if got := tell(t, err); got.reason != "OVERLOADED" {
		t.Errorf("a poll: %+v", got)
	}
	large := &admitv1.ScheduleRequest{Pool: "email"}
	for i := range 1000 {
		large.Entries = append(large.Entries, &admitv1.EntrySpec{Tenant: "acme", Key: fmt.Sprintf("%0200d", i)})
	}
	if _, err := h.Due.Schedule(ctx, large); tell(t, err).reason != "OVERLOADED" {
		t.Errorf("a large Schedule: %v", err)
	}
	another, err := sessions.Session(open)
	if err == nil {
		_, err = another.Recv()
	}
	if got := tell(t, err); got.reason != "OVERLOADED" {
		t.Errorf("another session: %+v", got)
	}
	watch, err := admitv1.NewStatusServiceClient(h.Conn).WatchShedding(open, &admitv1.WatchSheddingRequest{Pool: "email"})
	if err == nil {
		_, err = watch.Recv()
	}
	if got := tell(t, err); got.reason != "OVERLOADED" {
		t.Errorf("a watch of shedding: %+v", got)
	}
	h.WantReached(t, "waits")
	acquire.MaxWait = nil
	if failure := inSession(); failure != nil {
		t.Errorf("an Acquire that does not wait: %v", failure)
	}
}
