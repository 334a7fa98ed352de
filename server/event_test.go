package server

import (
	"testing"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
	"github.com/admitd/admit/server/internal/convert"
)

// startStream is a server whose pool "email" has an event stream.
func startStream(t *testing.T) (*harness, *apitest.Store) {
	store := apitest.NewStore()
	store.ApplyOp(admission.ApplyPolicy{ExpectedRevision: admission.AnyRevision, Policy: admission.Policy{
		Pools: []admission.PoolPolicy{{Name: "email", Events: admission.EventsPolicy{Enabled: true}}},
	}})
	return start(t, store), store
}

// The heartbeat would deliver the event too, so this checks the signal itself.
func TestAnEventWakesOnlyItsPoolsWatchers(t *testing.T) {
	n, store := startStream(t)
	hub := n.server.events
	for _, pool := range []string{"email", "sms"} {
		if err := hub.join(convert.EventFilter{Pool: pool}); err != nil {
			t.Fatal(err)
		}
	}
	hub.wake()
	email, sms := hub.changed("email"), hub.changed("sms")
	store.ApplyOp(&admission.Publish{Pool: "email", Events: []admission.EventSpec{{ID: "1", Type: "paid"}}})
	select {
	case <-email:
	case <-apitest.Patient(t).Done():
		t.Fatal("the watchers were not woken")
	}
	if hub.changed("sms") != sms {
		t.Error("another pool's watchers were woken")
	}
}

func TestWatchersAreLimited(t *testing.T) {
	n, _ := startStream(t)
	open := func(tenant string) error {
		stream, err := admitv1.NewEventServiceClient(n.Conn).WatchEvents(apitest.Patient(t), &admitv1.WatchEventsRequest{Pool: "email", Tenant: tenant})
		if err == nil {
			_, err = stream.Recv()
		}
		return err
	}
	fill := func(tenant string, count int) {
		for range count {
			if err := n.server.events.join(convert.EventFilter{Pool: "email", Tenant: tenant}); err != nil {
				t.Fatal(err)
			}
		}
	}
	wantFull := func(tenant string) {
		t.Helper()
		if err := open(tenant); tell(t, err).reason != "OVERLOADED" {
			t.Errorf("tenant %q: got %v, want OVERLOADED", tenant, err)
		}
	}
	fill("acme", maxWatchersPerTenant)
	wantFull("acme")
	fill("", maxWatchers-maxWatchersPerTenant)
	wantFull("rival")
	n.server.events.leave(convert.EventFilter{Pool: "email", Tenant: "acme"})
	if err := open("acme"); err != nil {
		t.Fatal(err)
	}
}
