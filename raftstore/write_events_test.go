package raftstore

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/clock"
)

func eventPolicy() admission.Policy {
	return admission.Policy{Pools: []admission.PoolPolicy{{Name: "mail", Events: admission.EventsPolicy{Enabled: true, MaxAge: time.Hour}}}}
}

func (n *node) publish(id string) admission.PublishedEvent {
	n.t.Helper()
	a := n.do(&admission.Publish{Pool: "mail", Events: []admission.EventSpec{{ID: id, Type: "paid", Tenant: "acme"}}})
	res := a.Result.(*admission.PublishResult)
	if res.Err != nil || a.Shedding == nil {
		n.t.Fatalf("publish: error %v, shedding %v", res.Err, a.Shedding)
	}
	return res.Events[0]
}

func TestEventsSurviveRestartSnapshotAndRestore(t *testing.T) {
	t.Parallel()
	n := startNode(t, Config{Dir: t.TempDir()}, clock.System())
	n.applyPolicy(eventPolicy())
	n.publish("first")
	n.do(&admission.CommitOffset{Pool: "mail", Consumer: admission.Consumer{Name: "audit", Offset: 2}})
	check := func(n *node, when string, next uint64) {
		t.Helper()
		if got := n.publish("first"); got != (admission.PublishedEvent{Offset: 2, Duplicate: true}) {
			t.Errorf("%s: a repeated event got %+v", when, got)
		}
		if got := n.publish(when); got.Offset != next {
			t.Errorf("%s: a new event got %+v, want offset %d", when, got, next)
		}
		n.View(func(st *admission.State, _ admission.Instant, _ admission.Wall) {
			if offset, _ := st.CommittedOffset("mail", "", "audit"); offset != 2 {
				t.Errorf("%s: the consumer is at %d, want 2", when, offset)
			}
		})
	}
	n.restart()
	check(n, "after a replay", 3)
	n.snapshot()
	n.restart()
	check(n, "after a snapshot", 4)
	cfg := SeedConfig{Dir: filepath.Join(t.TempDir(), "restored"), Now: time.Now()}
	if _, err := Restore(t.Context(), cfg, tempFile(t, n.backup())); err != nil {
		t.Fatal(err)
	}
	check(startNode(t, Config{Dir: cfg.Dir}, clock.System()), "after a restore", 5)
}
