package e2e

import (
	"context"
	"fmt"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	eventPool = "orders"
	// eventLimit only catches hangs.
	eventLimit = 3 * time.Minute
)

// eventUser is an application of a pool with events.
type eventUser struct {
	*client.Client
	t   *testing.T
	ctx context.Context
}

func newEventUser(t *testing.T, dial func(...client.Option) *client.Client) eventUser {
	ctx, cancel := context.WithTimeout(t.Context(), eventLimit)
	t.Cleanup(cancel)
	return eventUser{dial(client.WithRetryFor(eventLimit)), t, ctx}
}

// call retries a call until it succeeds, and fails the test if it cannot.
func (u eventUser) call(f func(ctx context.Context) error) {
	u.t.Helper()
	if err := u.Retry(u.ctx, answerLimit, f); err != nil {
		u.t.Fatal(err)
	}
}

func (u eventUser) createPool() {
	u.t.Helper()
	u.call(func(ctx context.Context) error {
		pool := &admitv1.Pool{Name: eventPool, Events: &admitv1.Events{}}
		_, err := u.Policy().ApplyPolicy(ctx, &admitv1.ApplyPolicyRequest{Policy: &admitv1.Policy{Pools: []*admitv1.Pool{pool}}})
		return err
	})
}

// publish publishes the IDs PREFIX0, PREFIX1 and so on, and returns their offsets.
func (u eventUser) publish(prefix string, count int) (offsets []uint64) {
	u.t.Helper()
	req := &admitv1.PublishRequest{Pool: eventPool}
	for i := range count {
		id := fmt.Sprint(prefix, i)
		req.Events = append(req.Events, &admitv1.EventSpec{Id: id, Key: id, Type: "order.paid", Tenant: "acme"})
	}
	resp, err := u.Publish(u.ctx, req)
	if err != nil {
		u.t.Fatal(err)
	}
	for _, r := range resp.GetResults() {
		offsets = append(offsets, r.GetOffset())
	}
	return offsets
}

// deadLetter has a worker give up on a new entry.
func (u eventUser) deadLetter(key string) {
	u.t.Helper()
	if _, err := u.Schedule(u.ctx, &admitv1.ScheduleRequest{Pool: eventPool, Entries: []*admitv1.EntrySpec{{Tenant: "acme", Key: key}}}); err != nil {
		u.t.Fatal(err)
	}
	ctx, stop := context.WithCancel(u.ctx)
	defer stop()
	worker := client.Worker{Client: u.Client, Pool: eventPool, TTL: time.Hour, Handler: func(context.Context, *client.Claim) error {
		stop()
		return client.Dead{}
	}}
	if err := worker.Run(ctx); err != nil {
		u.t.Fatal(err)
	}
}

// read returns the events before an offset.
func (u eventUser) read(w client.Watch, end uint64) (events []*admitv1.Event) {
	u.t.Helper()
	w.Pool, w.EndOffset = eventPool, end
	for e, err := range u.WatchEvents(u.ctx, w) {
		if err != nil {
			u.t.Fatal(err)
		}
		events = append(events, e)
	}
	return events
}

func wantEvents(t *testing.T, when string, got, want []*admitv1.Event) {
	t.Helper()
	if !slices.EqualFunc(got, want, func(a, b *admitv1.Event) bool { return proto.Equal(a, b) }) {
		t.Fatalf("%s: got %d events, want %d:\n%v\n%v", when, len(got), len(want), got, want)
	}
}

func TestEventsSurviveFailoverAndRestore(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t)
	cluster := harness.StartCluster(t, dir, members)
	u := newEventUser(t, cluster.Dial)
	u.createPool()

	next, stop := iter.Pull2(u.WatchEvents(u.ctx, client.Watch{Pool: eventPool, FromStart: true}))
	defer stop()
	var seen []*admitv1.Event
	follow := func(eventType, key string) {
		t.Helper()
		for {
			e, err, _ := next()
			if e.GetOffset() != uint64(len(seen)+1) {
				t.Fatalf("after %d events: got %v, %v", len(seen), e, err)
			}
			if seen = append(seen, e); e.GetType() == eventType && e.GetKey() == key {
				return
			}
		}
	}
	before := u.publish("a", 20)
	follow("order.paid", "a9")
	u.read(client.Watch{Consumer: "audit"}, before[10])
	leader := cluster.Leader()
	cluster.Nodes[leader].Kill()
	after := u.publish("b", 20)
	u.deadLetter("job")
	follow("admit.entry.dead", "job")
	stop()
	if after[0] != before[19]+1 || len(seen) != int(after[19])+1 {
		t.Fatalf("published at %v and %v, and saw %d events", before, after, len(seen))
	}

	// A restored node has only a snapshot. Its restart reads that and the log after it.
	node, file := cluster.Nodes[(leader+1)%members], filepath.Join(dir, "admit.backup")
	node.Admitctl("cluster", "backup", file, "--timeout", eventLimit.String())
	for _, n := range cluster.Nodes {
		if n.Running() {
			n.Kill()
		}
	}
	node.Wipe()
	node.RunOffline("restore", file)
	committed := before[9]
	for _, when := range []string{"restore", "restart"} {
		node.RestartAlone()
		u := newEventUser(t, node.Dial)
		if again := u.publish("a", 20); !slices.Equal(again, before) {
			t.Errorf("%s: repeated IDs got offsets %v, want %v", when, again, before)
		}
		end := u.publish(when, 1)[0]
		wantEvents(t, when, u.read(client.Watch{FromStart: true}, end), seen)
		seen = append(seen, u.read(client.Watch{FromOffset: end}, end+1)...)
		wantEvents(t, when+", as a consumer", u.read(client.Watch{Consumer: "audit"}, committed+2), seen[committed:committed+1])
		committed++
		node.Kill()
	}
}

func TestWatcherStopsAfterARestore(t *testing.T) {
	t.Parallel()
	dir := harness.Folder(t)
	cluster, file := harness.StartCluster(t, dir, 1), filepath.Join(dir, "admit.backup")
	node := cluster.Nodes[0]
	u := newEventUser(t, node.Dial)
	u.createPool()
	node.Admitctl("cluster", "backup", file, "--timeout", eventLimit.String())
	watch := client.Watch{Pool: eventPool, Consumer: "audit", Types: []string{"order.*"}}
	u.publish("lost", 3)
	next, stop := iter.Pull2(u.WatchEvents(u.ctx, watch))
	defer stop()
	for range 3 {
		if _, err, _ := next(); err != nil {
			t.Fatal(err)
		}
	}

	node.Kill()
	node.Wipe()
	node.RunOffline("restore", file)
	node.Restart()
	offsets := u.publish("new", 4)
	if e, err, _ := next(); errorReason(err) != "STREAM_CHANGED" || !strings.Contains(err.Error(), "restored") {
		t.Fatalf("the old watcher got %v, %v; want STREAM_CHANGED", e, err)
	}
	stop()
	if got := u.read(watch, offsets[3]+1); len(got) != len(offsets) {
		t.Errorf("its consumer continues with %v, want all %d new events", got, len(offsets))
	}
}

func TestStalledWatcherDoesNotStopDecisions(t *testing.T) {
	t.Parallel()
	node := harness.StartNode(t, harness.Folder(t))
	u := newEventUser(t, node.Dial)
	u.createPool()
	stalled, stop := iter.Pull2(newEventUser(t, node.Dial).WatchEvents(u.ctx, client.Watch{Pool: eventPool, FromStart: true}))
	defer stop()
	first, err, _ := stalled()
	if err != nil {
		t.Fatal(err)
	}

	// About 10 MB, well over the flow-control windows and socket buffers.
	const batches, size = 20, 1000
	for i := range batches {
		u.publish(fmt.Sprint(strings.Repeat("x", 240), i, "-"), size)
		if err := u.Take(u.ctx, client.Work{Pool: eventPool, Tenant: "acme"}); err != nil {
			t.Fatal(err)
		}
	}
	u.deadLetter("job")
	end := first.GetOffset() + batches*size + 2
	if dead := u.read(client.Watch{FromStart: true, Types: []string{"admit.entry.dead"}}, end); len(dead) != 1 {
		t.Errorf("another watcher got %v, want the dead letter", dead)
	}

	for want := first.GetOffset() + 1; want < end; want++ {
		if e, err, _ := stalled(); e.GetOffset() != want {
			t.Fatalf("the stalled watcher got %v, %v; want offset %d", e, err, want)
		}
	}
}
