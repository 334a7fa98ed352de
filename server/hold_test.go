package server

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/forward"
)

var withHolding = Options{Peers: insecure.NewCredentials(), LeaderWait: time.Minute}

func (f *fakeStore) swapFailure(err error) (old error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	old, f.fail = f.fail, err
	return old
}

func (h *harness) awaitHeld(t *testing.T, calls int) {
	t.Helper()
	holder := h.server.router.holder
	until(t, "calls are held", func() bool {
		holder.mu.Lock()
		defer holder.mu.Unlock()
		return holder.calls == calls
	})
}

func TestHeldCallsSucceedOnceThereIsALeader(t *testing.T) {
	for name, begin := range map[string]func(*pair) (*fakeStore, error){
		"another node wins":       func(p *pair) (*fakeStore, error) { return p.follow, p.follow.swapFailure(raftstore.ErrNoQuorum) },
		"the leader is not ready": func(p *pair) (*fakeStore, error) { return p.lead, p.lead.swapFailure(raftstore.ErrNoQuorum) },
		"this node replaces a dead leader": func(p *pair) (*fakeStore, error) {
			p.leader.server.Stop(t.Context())
			return p.follow, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			p, ctx := startPair(t, withHolding), soon(t)
			store, afterwards := begin(p)
			done := make(chan error, 3)
			go func() { _, err := p.Acquire(ctx, otp("acme")); done <- err }()
			go func() { _, err := p.status.QueueHealth(ctx, &admitv1.QueueHealthRequest{}); done <- err }()
			go func() {
				stream, err := p.status.GetShedding(ctx, &admitv1.GetSheddingRequest{Pool: "email"})
				if err == nil {
					_, err = stream.Recv()
				}
				done <- err
			}()
			session := p.session(t, ctx)
			id := session.send(otp("other"))
			p.awaitHeld(t, 4)
			store.swapFailure(afterwards)
			if err := errors.Join(<-done, <-done, <-done, failed(session.answer(id))); err != nil {
				t.Error(err)
			}
			if got := p.lead.index + p.follow.index; got != 4 {
				t.Errorf("%d operations were applied, want two policies and two Acquires", got)
			}
		})
	}
}

func TestHeldCallsEndWhenAbandonedOrOnShutdown(t *testing.T) {
	p, ctx := startPair(t, withHolding), soon(t)
	p.follow.swapFailure(raftstore.ErrNoQuorum)
	done := make(chan error, 1)
	go func() { _, err := p.Acquire(ctx, otp("acme")); done <- err }()
	session := p.session(t, ctx)
	id := session.send(otp("a"), otp("b"))
	p.awaitHeld(t, 3)
	if err := session.stream.Send(&admitv1alpha1.SessionRequest{Abandoned: []uint64{id}}); err != nil {
		t.Fatal(err)
	}
	if err := failed(session.answer(id)); status.Code(err) != codes.Canceled {
		t.Errorf("the abandoned call got %v", err)
	}
	p.server.Stop(ctx)
	for _, err := range []error{<-done, failed(session.answer(id + 1))} {
		if got := tell(t, err).reason; got != "NO_QUORUM" && got != "SHUTTING_DOWN" {
			t.Errorf("got %v", err)
		}
	}
}

func TestHoldingIsBoundedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHolder(2*time.Second, nil)
		check := func(name string, err error, timeout, want time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			arrived := time.Now()
			for h.wait(ctx, otp("acme"), arrived, err) {
			}
			if got := time.Since(arrived); got != want {
				t.Errorf("%s: held for %v, want %v", name, got, want)
			}
		}
		none := raftstore.ErrNoQuorum
		check("unknown outcome", errors.Join(none, raftstore.ErrOutcomeUnknown), time.Hour, 0)
		check("lost response", forward.ErrLost, time.Hour, 0)
		check("election", none, time.Hour, 2*time.Second)
		time.Sleep(time.Minute)
		check("long outage", none, time.Hour, 0)
		h.setLeader("n1")
		time.Sleep(time.Minute)
		check("deadline", &raftstore.NotLeaderError{}, time.Second, 800*time.Millisecond)
		check("short deadline", none, 20*time.Millisecond, 10*time.Millisecond)
	})
}

func TestHoldingIsBoundedInSize(t *testing.T) {
	for tenantBytes, want := range map[int]int{1: 4096, 1 << 20: 63} {
		h, req, held := newHolder(time.Hour, nil), otp(strings.Repeat("t", tenantBytes)), 0
		for held <= want && h.reserve(req, time.Now(), time.Time{}) != nil {
			held++
		}
		if held != want {
			t.Errorf("held %d calls of over %d bytes, want %d", held, tenantBytes, want)
		}
	}
}
