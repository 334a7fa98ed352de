package forward

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestQueuedCallsTakeTurns(t *testing.T) {
	var q queue
	calls := map[string]*pending{}
	// A name is a credential, a tenant or a dash for none, and a number.
	for name := range strings.FieldsSeq("Aa1 Aa2 Aa3 Aa4 Ab1 Ac1 A-1 A-2 Bx1 Bx2 Cy1") {
		calls[name] = newPending(Call{Method: name, Principal: name[:1], Tenant: strings.Trim(name[1:2], "-")})
		q.push(calls[name])
	}
	for _, name := range []string{"Aa2", "Ab1", "Cy1"} {
		if !q.remove(calls[name]) || q.remove(calls[name]) {
			t.Errorf("%s was not removed exactly once", name)
		}
	}
	var got []string
	for !q.empty() {
		if next := q.peek(); next == q.pop() {
			got = append(got, next.frame.Method)
		}
	}
	if want := "Aa1 Bx1 A-1 Bx2 Ac1 A-2 Aa3 Aa4"; strings.Join(got, " ") != want || len(q.branches) != 0 {
		t.Errorf("got %v and %d branches, want %s", got, len(q.branches), want)
	}
}

func TestAFloodStaysInTheQueue(t *testing.T) {
	for _, flood := range []Call{{Method: "m"}, {Method: "m", Waits: true}, {Method: "m", Request: make([]byte, 8<<10)}} {
		l := bareLink()
		flood.Tenant = "acme"
		enter := func(c Call) *pending {
			p := newPending(c)
			p.done = func() {}
			if err := l.enter(p); err != nil {
				t.Fatal(err)
			}
			return p
		}
		for range 5000 {
			enter(flood)
		}
		messages := 0
		for l.take(time.Now()) != nil {
			messages++
		}
		other := enter(Call{Method: "m", Tenant: "globex"})
		if messages != maxMarkers || l.take(time.Now()) != nil {
			t.Fatalf("%d messages were sent without a response", messages)
		}
		l.window.answered(l.window.markers[0])
		if l.take(time.Now()); l.sent[other.frame.Id] != other {
			t.Error("another tenant's call is not in the next message")
		}
		if l.settle(ErrLost); l.take(time.Now()) == nil {
			t.Error("a new stream waits for the markers of the last one")
		}
	}
}

// No call gets a response until all have arrived.
func TestCallsThatWaitDoNotCloseTheWindow(t *testing.T) {
	const calls = 3 * maxMarkers * batchCalls
	var arrived sync.WaitGroup
	arrived.Add(calls)
	all := make(chan struct{})
	go func() { arrived.Wait(); close(all) }()
	l, f := led(t, func(ctx context.Context, c Call) ([]byte, error) {
		if c.Method == "" {
			return nil, ErrNotSent
		}
		arrived.Done()
		select {
		case <-all:
		case <-ctx.Done():
		}
		return nil, ctx.Err()
	})
	deadline, _ := soon(t).Deadline()
	told := make(outcomes, calls)
	for range calls {
		f.Start(l.addr, Call{Method: "m", Waits: true}, deadline, told.tell)
	}
	for range calls {
		if got := <-told; got.err != nil {
			t.Fatal(got.err)
		}
	}
}
