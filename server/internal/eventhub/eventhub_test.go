package eventhub

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/server/internal/apitest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The heartbeat would deliver the event too, so this checks the signal itself.
func TestAnEventWakesOnlyItsPoolsWatchers(t *testing.T) {
	store := apitest.StoreWith(t, `pools: [{name: email, events: {}}]`)
	hub := New(store)
	hub.Start(t.Context())
	t.Cleanup(hub.Close)
	for _, pool := range []string{"email", "sms"} {
		if err := hub.Join(pool, ""); err != nil {
			t.Fatal(err)
		}
	}
	hub.wake()
	email, sms := hub.Changed("email"), hub.Changed("sms")
	store.ApplyOp(&admission.Publish{Pool: "email", Events: []admission.EventSpec{{ID: "1", Type: "paid"}}})
	select {
	case <-email:
	case <-apitest.Soon(t).Done():
		t.Fatal("the watchers were not woken")
	}
	if hub.Changed("sms") != sms {
		t.Error("another pool's watchers were woken")
	}
}
