package forward

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/internal/dev/bubble"
	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
)

// The leader may itself take a second to learn what became of a call that is to end.
func TestAStopWaitsForASlowWord(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l := bareLink()
		stop := make(chan struct{})
		go func() {
			<-l.wake
			l.take(time.Now())
			close(stop)
			time.AfterFunc(1500*time.Millisecond, func() { l.settle(nil) })
		}()
		if _, err := l.do(t.Context(), Call{}, stop); err != nil {
			t.Errorf("got %v, want the leader's answer", err)
		}
	})
}

// A call that is to end and of which the leader says nothing is lost in the end.
func TestPartingTakesSoLong(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		l, began := bareLink(), time.Now()
		p, done := newPending(Call{}), make(chan struct{})
		p.done = func() { close(done) }
		if err := l.enter(p); err != nil {
			t.Fatal(err)
		}
		l.take(began)
		l.part(p)
		<-done
		if took := time.Since(began); !errors.Is(p.err, ErrLost) || took != partingTime {
			t.Errorf("got %v after %v, want it to be lost after %v", p.err, took, partingTime)
		}
	})
}

// bareLink is a link whose messages a test takes.
func bareLink() *link {
	return &link{room: newRoom(), wake: make(chan struct{}, 1), sent: map[uint64]*pending{}, metrics: NewMetrics()}
}

// drain returns the messages for a leader that refuses each marker at once.
func drain(l *link) (messages []*forwardv1.ForwardRequest) {
	for req := l.take(time.Now()); req != nil; req = l.take(time.Now()) {
		messages, l.window.markers = append(messages, req), nil
	}
	return messages
}

// callsIn counts a message's calls, without its marker.
func callsIn(l *link, req *forwardv1.ForwardRequest) (n int) {
	for _, c := range req.GetCalls() {
		if l.sent[c.GetId()] != nil {
			n++
		}
	}
	return n
}

func TestALinkTakesSoMuch(t *testing.T) {
	l := bareLink()
	enter := func(bytes int) error {
		return l.enter(&pending{frame: &forwardv1.Call{Request: make([]byte, bytes)}, done: func() {}})
	}
	if err := enter(MaxRequest + 1); !errors.Is(err, ErrTooLarge) {
		t.Errorf("got %v", err)
	}
	for range maxQueuedBytes / MaxRequest {
		if err := enter(MaxRequest); err != nil {
			t.Fatal(err)
		}
	}
	if err := enter(MaxRequest); !errors.Is(err, ErrBusy) {
		t.Errorf("got %v beyond the bytes", err)
	}
	for range maxCalls - maxQueuedBytes/MaxRequest {
		if err := enter(0); err != nil {
			t.Fatal(err)
		}
	}
	if err := enter(0); !errors.Is(err, ErrBusy) {
		t.Errorf("got %v beyond the calls", err)
	}
	// What is sent makes room for bytes, not for calls.
	drain(l)
	if _, ok := l.room.bytes.Enter("", "", maxQueuedBytes); !ok {
		t.Error("bytes that were sent still count")
	}
	if err := enter(0); !errors.Is(err, ErrBusy) {
		t.Errorf("got %v while all are on their way", err)
	}
}

func TestWaitingCallsLeaveRoomForReleases(t *testing.T) {
	l := bareLink()
	waiting := 0
	for l.enter(newPending(Call{Waits: true})) == nil {
		waiting++
	}
	if err := l.enter(newPending(Call{})); err != nil || waiting != maxWaiting {
		t.Errorf("got %v beside %d waiting calls", err, waiting)
	}
}

func TestAFullLinkTakesTheCallsOfOthers(t *testing.T) {
	for _, flood := range []Call{{}, {Waits: true}, {Request: make([]byte, 1<<20)}} {
		l := bareLink()
		flood.Principal, flood.Tenant = "shared", "acme"
		calls := 0
		for l.enter(newPending(flood)) == nil {
			calls++
		}
		for _, who := range [][2]string{{"shared", "globex"}, {"its own", "acme"}, {"shared", ""}} {
			other := flood
			other.Principal, other.Tenant = who[0], who[1]
			if err := l.enter(newPending(other)); err != nil {
				t.Errorf("%q beside %d calls: %v", who, calls, err)
			}
		}
	}
}

func TestAMessageHoldsSoMuch(t *testing.T) {
	l := bareLink()
	for _, size := range []int{batchBytes + 1, 10, batchBytes - 10, 1} {
		if err := l.enter(&pending{frame: &forwardv1.Call{Request: make([]byte, size)}}); err != nil {
			t.Fatal(err)
		}
	}
	var got []int
	for _, req := range drain(l) {
		got = append(got, callsIn(l, req))
	}
	if fmt.Sprint(got) != "[1 2 1]" {
		t.Errorf("messages have %v calls", got)
	}
	// What is to end leaves a large request its room.
	for id := range uint64(2*batchCalls + 1) {
		l.abandoned = append(l.abandoned, 1<<60+id)
	}
	if err := l.enter(&pending{frame: &forwardv1.Call{Request: make([]byte, MaxRequest)}}); err != nil {
		t.Fatal(err)
	}
	ended, called := 0, 0
	for _, req := range drain(l) {
		if size := proto.Size(req); size > 4<<20 || len(req.GetAbandoned()) > batchCalls {
			t.Errorf("a message of %d bytes ends %d calls", size, len(req.GetAbandoned()))
		}
		ended, called = ended+len(req.GetAbandoned()), called+callsIn(l, req)
	}
	if ended != 2*batchCalls+1 || called != 1 {
		t.Errorf("%d were ended, %d called", ended, called)
	}
}
