package apitest

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

// Any node takes a session, and has the leader decide.
func TestASessionWithAnotherNode(t *testing.T) {
	p := startPair(t, inPlain)
	c := p.Session(t, Soon(t))
	got := c.ask(OTP("acme")).GetAcquire()
	token := got.GetDecision().GetPermit().GetToken()
	if token == "" || got.GetDecided().GetIndex() != p.lead.Index || c.leader != p.addr {
		t.Fatalf("got %v, of the leader at %q", got, c.leader)
	}
	if got := c.ask(&admitv1.RenewRequest{Tokens: []string{token}}).GetRenew(); len(got.GetResults()) != 1 {
		t.Errorf("got %v", got)
	}
	first := c.Send(&admitv1.ReleaseRequest{Token: token}, &admitv1.AcquireRequest{Pool: "nowhere", Tenant: "acme"}, OTP(""))
	if got := c.Answer(first).GetRelease().GetResult(); got != admitv1.LeaseResult_LEASE_RESULT_RELEASED {
		t.Errorf("got %v", got)
	}
	if got := tell(t, failed(c.Answer(first+1))); got.reason != "POOL_NOT_FOUND" || got.code != codes.NotFound {
		t.Errorf("the leader's error arrives as %+v", got)
	}
	before := len(p.lead.seen)
	if got := tell(t, failed(c.Answer(first+2))); got.fields != "tenant" || len(p.lead.seen) != before {
		t.Errorf("what is wrong got %+v", got)
	}
}

func TestASessionWithTheLeaderNamesNoOther(t *testing.T) {
	p := startPair(t, inPlain)
	c := p.leader.Session(t, Soon(t))
	if c.ask(OTP("acme")).GetAcquire() == nil || c.leader != "" {
		t.Errorf("the leader is said to be at %q", c.leader)
	}
}

func TestASessionWhereTheLeaderIsNotKnown(t *testing.T) {
	p := startPair(t, inPlain)
	p.follow.fail = &raftstore.NotLeaderError{}
	c := p.Session(t, Soon(t))
	if got := tell(t, failed(c.ask(OTP("acme")))); got.reason != "NOT_LEADER" || got.code != codes.Unavailable || c.leader != "" {
		t.Errorf("got %+v", got)
	}
}

// Each of two nodes takes the other for the leader.
func TestACallOfASessionIsForwardedOnce(t *testing.T) {
	p := startPair(t, inPlain)
	p.lead.fail = &raftstore.NotLeaderError{LeaderAddr: Listening(t, p.harness.server), LeaderID: "n2"}
	c := p.Session(t, Soon(t))
	if got := tell(t, failed(c.ask(OTP("acme")))); got.reason != "NOT_LEADER" || got.meta["leader_id"] != "n2" {
		t.Errorf("got %+v", got)
	}
	if first, second := len(p.follow.seen), len(p.lead.seen); first != 1 || second != 1 {
		t.Errorf("the nodes saw %d and %d requests", first, second)
	}
}

func TestALeaderThatDiesOverASession(t *testing.T) {
	for id, want := range map[string]codes.Code{"": codes.Aborted, "r": codes.Unavailable} {
		p := startPair(t, inPlain)
		p.leaderDies(t)
		c := p.Session(t, Soon(t))
		in := OTP("acme")
		in.RequestId = id
		if got := tell(t, failed(c.ask(in))); got.code != want || got.reason != "OUTCOME_UNKNOWN" {
			t.Errorf("with request_id %q: got %+v", id, got)
		}
	}
}

// What is given up here ends at the leader, too, and so does what a node that stops has
// forwarded.
func TestForwardedWaitsOfASessionEnd(t *testing.T) {
	for name, c := range map[string]struct {
		end    func(p *pair, c *Session)
		code   codes.Code
		reason string
	}{
		"given up": {func(p *pair, c *Session) {
			if err := c.Stream.Send(&admitv1.SessionRequest{Abandoned: []uint64{1}}); err != nil {
				t.Error(err)
			}
		}, codes.Canceled, ""},
		"the node stops":   {func(p *pair, _ *Session) { go p.server.Stop(Soon(t)) }, codes.Unavailable, "SHUTTING_DOWN"},
		"the leader stops": {func(p *pair, _ *Session) { go p.leader.server.Stop(Soon(t)) }, codes.Unavailable, "SHUTTING_DOWN"},
	} {
		t.Run(name, func(t *testing.T) {
			p := startPair(t, inPlain)
			p.lead.Park = make(chan struct{})
			s := p.Session(t, Soon(t))
			s.Send(waiting("acme"))
			<-p.lead.Park
			c.end(p, s)
			if got := tell(t, failed(s.Answer(1))); got.code != c.code || got.reason != c.reason {
				t.Errorf("got %+v", got)
			}
		})
	}
}

func TestALostSessionIsLostAtTheLeader(t *testing.T) {
	p := startPair(t, inPlain)
	p.lead.Park, p.lead.parted = make(chan struct{}), make(chan struct{})
	ctx, cancel := context.WithCancel(t.Context())
	s := p.Session(t, ctx)
	s.Send(waiting("acme"))
	<-p.lead.Park
	cancel()
	select {
	case <-p.lead.parted:
	case <-Soon(t).Done():
		t.Error("the call goes on at the leader")
	}
}

func TestForwardedCallsOfASessionKeepTheirTimeout(t *testing.T) {
	p := startPair(t, inPlain)
	p.lead.Park, p.lead.parted = make(chan struct{}), make(chan struct{})
	c := p.Session(t, Soon(t))
	m := Call(waiting("acme"))
	m.Id, m.Timeout = 1, durationpb.New(50*time.Millisecond)
	if err := c.Stream.Send(&admitv1.SessionRequest{Calls: []*admitv1.SessionCall{m}}); err != nil {
		t.Fatal(err)
	}
	if got := tell(t, failed(c.Answer(1))); got.code != codes.DeadlineExceeded {
		t.Errorf("got %+v", got)
	}
}
