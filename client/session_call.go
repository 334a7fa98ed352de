package client

import (
	"context"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/failover"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// quickCall is the longest that a call waits on a session before it creates its own context and timers. Until then,
// one timer per session serves all calls. It must be less than failover's slowCall, because the call's health check needs those
// timers.
const quickCall = 400 * time.Millisecond

// sessionCall is a call on a session that is waiting for its response.
type sessionCall struct {
	frame admitv1.SessionCall
	// The frame points to these, which saves their allocations.
	acquire admitv1.SessionCall_Acquire
	release admitv1.SessionCall_Release
	timeout durationpb.Duration

	size   int
	sentAt time.Time
	// deadline is zero if the call has none.
	deadline time.Time

	// done receives true when there is an outcome. Before that, it receives false if the call is slow; see wakeSlow.
	done     chan bool
	response []byte
	err      error
	// ticks counts the runs of wakeSlow that found the call still open, up to 2.
	ticks uint8
}

func (p *sessionCall) finish(response []byte, err error) {
	p.response, p.err = response, err
	p.done <- true
}

// await reports whether the call got an outcome before it became slow or ctx ended.
func (p *sessionCall) await(ctx context.Context) bool {
	select {
	case done := <-p.done:
		return done
	case <-ctx.Done():
		return false
	}
}

func (s *session) watchSlowLocked() {
	if s.slowTimer == nil {
		s.slowTimer = time.AfterFunc(quickCall/2, s.wakeSlow)
	}
}

// wakeSlow wakes each call that was already open at its previous run, so that the call continues in awaitSlow with
// its own timers. If the client is closing, it wakes all calls.
func (s *session) wakeSlow() {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	s.slowTimer = nil
	for _, p := range slices.AppendSeq(slices.Clone(s.queue), maps.Values(s.sent)) {
		switch {
		case p.ticks == 0 && s.owner.client.Err() == nil:
			p.ticks = 1
			s.watchSlowLocked()
		case p.ticks < 2:
			p.ticks = 2
			p.done <- false
		}
	}
}

// awaitSlow waits for a call's outcome, or gives the call up when its attempt ends.
func (s *session) awaitSlow(attempt context.Context, p *sessionCall) {
	s.node.Carry(attempt)
	for !p.await(attempt) {
		if err := attempt.Err(); err != nil {
			s.leave(p, err)
			if failover.Abandoned(attempt) {
				s.retireIfNodeChanged()
			}
			return
		}
	}
}
