package apitest

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	spb "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/bubble"
	"github.com/admitd/admit/internal/rpc/apilimit"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server"
)

// failed is a call's own failure as an error, nil if it has none.
func failed(a *admitv1.SessionAnswer) error {
	f := a.GetFailure()
	return status.FromProto(&spb.Status{Code: f.GetCode(), Message: f.GetMessage(), Details: f.GetDetails()}).Err()
}

func waiting(tenant string) *admitv1.AcquireRequest {
	in := OTP(tenant)
	in.MaxWait = durationpb.New(time.Minute)
	return in
}

func holdWaits(op admission.Op) bool {
	a, ok := op.(*admission.Acquire)
	return ok && a.MaxWait > 0
}

func TestASessionCarriesCalls(t *testing.T) {
	h, _ := startWithPolicy(t)
	c := h.Session(t, Soon(t))
	first := c.Send(OTP("acme"), OTP("trial"), OTP("trial"))
	granted := c.Answer(first).GetAcquire()
	p := granted.GetDecision().GetPermit()
	if p.GetToken() == "" || p.GetTenant() != "acme" || len(granted.GetShedding().GetLanes()) != 2 || granted.GetDecided().GetIndex() == 0 {
		t.Errorf("got %v", granted)
	}
	if c.Answer(first+1).GetAcquire().GetDecision().GetPermit() == nil {
		t.Errorf("got %v", c.Answer(first+1))
	}
	if s := c.Answer(first + 2).GetAcquire().GetDecision().GetShed(); s.GetReason() != admitv1.Reason_REASON_TENANT_CAP {
		t.Errorf("got %v", c.Answer(first+2))
	}
	renewed := c.ask(&admitv1.RenewRequest{Tokens: []string{p.GetToken()}, Ttl: durationpb.New(time.Hour)}).GetRenew()
	if got := renewed.GetResults()[0].GetExpiresIn().AsDuration(); got != time.Hour {
		t.Errorf("renewed for %v", got)
	}
	release := &admitv1.ReleaseRequest{Token: p.GetToken()}
	first = c.Send(release, release)
	if got := c.Answer(first).GetRelease().GetResult(); got != admitv1.LeaseResult_LEASE_RESULT_RELEASED {
		t.Errorf("got %v", got)
	}
	if got := c.Answer(first + 1).GetRelease().GetResult(); got != admitv1.LeaseResult_LEASE_RESULT_ALREADY_RELEASED {
		t.Errorf("got %v", got)
	}
	if err := c.Stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	if err := c.end(); !errors.Is(err, io.EOF) {
		t.Errorf("it ended with %v", err)
	}
}

// A call fails as it would have by itself, and others beside it don't.
func TestCallsOfASessionFailAsByThemselves(t *testing.T) {
	notLeader := &raftstore.NotLeaderError{LeaderAddr: "host:1", LeaderID: "n1"}
	withID := func(in *admitv1.AcquireRequest) *admitv1.AcquireRequest { in.RequestId = "r"; return in }
	for name, c := range map[string]struct {
		req  proto.Message
		fail error
	}{
		"fields at fault":                 {req: &admitv1.AcquireRequest{Cost: proto.Int64(-1)}},
		"tokens that can't be read":       {req: &admitv1.RenewRequest{Tokens: []string{"x", GoodToken, "y"}}},
		"a release of nothing":            {req: &admitv1.ReleaseRequest{}},
		"an unknown pool":                 {req: &admitv1.AcquireRequest{Pool: "nowhere", Tenant: "acme"}},
		"an unknown category":             {req: &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", Category: "no"}},
		"no leader here":                  {req: OTP("acme"), fail: notLeader},
		"no leader at all":                {req: OTP("acme"), fail: raftstore.ErrNoQuorum},
		"a full queue":                    {req: OTP("acme"), fail: &raftstore.OverloadedError{Queue: "grants", RetryAfter: time.Second}},
		"an unknown outcome":              {req: OTP("acme"), fail: raftstore.ErrOutcomeUnknown},
		"an unknown outcome, to be asked": {req: withID(OTP("acme")), fail: raftstore.ErrOutcomeUnknown},
		"an unknown outcome of a release": {req: &admitv1.ReleaseRequest{Token: GoodToken}, fail: raftstore.ErrOutcomeUnknown},
		"too late":                        {req: OTP("acme"), fail: context.DeadlineExceeded},
		"a fault of ours":                 {req: OTP("acme"), fail: errors.New("the disk is full")},
	} {
		t.Run(name, func(t *testing.T) {
			h, store := startWithPolicy(t)
			store.mu.Lock()
			store.fail = c.fail
			store.mu.Unlock()
			want := tell(t, alone(h, t, c.req))
			s := h.Session(t, Soon(t))
			got := tell(t, failed(s.ask(c.req)))
			if got.code != want.code || got.reason != want.reason || got.fields != want.fields || got.retry != want.retry ||
				got.text != want.text || len(got.meta) != len(want.meta) {
				t.Errorf("got %+v, want %+v", got, want)
			}
			store.mu.Lock()
			store.fail = nil
			store.mu.Unlock()
			if s.ask(OTP("acme")).GetAcquire() == nil {
				t.Error("the next call failed, too")
			}
		})
	}
}

// alone makes a call by itself.
func alone(h *harness, t *testing.T, req proto.Message) (err error) {
	switch r := req.(type) {
	case *admitv1.AcquireRequest:
		_, err = h.Acquire(Soon(t), r)
	case *admitv1.RenewRequest:
		_, err = h.Renew(Soon(t), r)
	case *admitv1.ReleaseRequest:
		_, err = h.Release(Soon(t), r)
	}
	return err
}

func TestACallWithoutARequest(t *testing.T) {
	h, _ := startWithPolicy(t)
	c := h.Session(t, Soon(t))
	if got := tell(t, failed(c.ask(nil))); got.code != codes.InvalidArgument || got.fields != "request" {
		t.Errorf("got %+v", got)
	}
}

// A fault in one call is the failure of that alone.
func TestAPanicIsOneCallsFailure(t *testing.T) {
	h, store := startWithPolicy(t)
	store.answer = func(r raftstore.Request) raftstore.Answer {
		if a, ok := r.Op.(*admission.Acquire); ok && a.Tenant == "acme" {
			return raftstore.Answer{Result: (*admission.AcquireResult)(nil)}
		}
		return store.apply(r)
	}
	c := h.Session(t, Soon(t))
	first := c.Send(OTP("acme"), OTP("other"))
	if got := tell(t, failed(c.Answer(first))); got.reason != "INTERNAL" {
		t.Errorf("got %+v", got)
	}
	if c.Answer(first+1).GetAcquire().GetDecision().GetPermit() == nil {
		t.Errorf("got %v", c.Answer(first+1))
	}
}

func TestMessagesThatBreakALimit(t *testing.T) {
	many := func(n int) []*admitv1.SessionCall {
		calls := make([]*admitv1.SessionCall, n)
		for i := range calls {
			calls[i] = Call(OTP("acme"))
			calls[i].Id = uint64(i + 10)
		}
		return calls
	}
	twice := many(3)
	twice[2].Id = twice[0].Id
	nameless := many(2)
	nameless[1].Id = 0
	taken := many(2)
	taken[1].Id = 1
	for name, c := range map[string]struct {
		msg  *admitv1.SessionRequest
		want string
	}{
		"1001 calls":                 {&admitv1.SessionRequest{Calls: many(1001)}, "calls"},
		"too many are given up":      {&admitv1.SessionRequest{Abandoned: make([]uint64, 4097)}, "abandoned"},
		"no id":                      {&admitv1.SessionRequest{Calls: nameless}, "calls[1].id"},
		"an id twice":                {&admitv1.SessionRequest{Calls: twice}, "calls[2].id"},
		"the id of a call under way": {&admitv1.SessionRequest{Calls: taken}, "calls[1].id"},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				h, store := startWithPolicy(t)
				store.hold = holdWaits
				s := h.Session(t, Soon(t))
				s.Send(waiting("acme"))
				if err := s.Stream.Send(c.msg); err != nil {
					t.Fatal(err)
				}
				synctest.Wait() // both messages must be read while the first call is still open
				store.serve(t.Context(), 1)
				if got := tell(t, s.end()); got.code != codes.InvalidArgument || got.fields != c.want {
					t.Errorf("it ended with %+v", got)
				}
				if s.answers[1].GetAcquire() == nil || len(s.answers) != 1 {
					t.Errorf("the answers are %v", s.answers)
				}
			})
		})
	}
}

func TestAMessageThatIsTooLarge(t *testing.T) {
	h, store := startWithPolicy(t)
	before := len(store.seen)
	c := h.Session(t, Soon(t))
	large := OTP("acme")
	large.WorkerId = strings.Repeat("w", MaxReceiveBytes)
	c.Send(large)
	if err := c.end(); status.Code(err) != codes.ResourceExhausted || len(store.seen) != before {
		t.Errorf("it ended with %v", err)
	}
}

// Beyond so many calls the server reads no further, and goes on once some are answered.
func TestASessionHasOnlySoManyCallsOpen(t *testing.T) {
	h, store := startWithPolicy(t)
	store.hold = holdWaits
	c := h.Session(t, Soon(t))
	reqs := make([]proto.Message, 1000)
	for i := range reqs {
		reqs[i] = waiting("acme")
	}
	for range 6 {
		c.Send(reqs...)
	}
	Until(t, "four messages are in line", func() bool { return store.inLine() == 4000 })
	answered := func(n uint64) {
		for id := range n {
			if c.Answer(id+1).GetAcquire() == nil {
				t.Fatalf("%d got %v", id+1, c.Answer(id+1))
			}
		}
	}
	store.serve(t.Context(), 904)
	answered(904) // who reads no answers holds up the calls too
	Until(t, "the fifth is", func() bool { return store.inLine() == 4096 })
	store.serve(t.Context(), 4096)
	answered(5000) // what is not taken leaves no room either
	Until(t, "the last is", func() bool { return store.inLine() == 1000 })
	store.serve(t.Context(), 1000)
	answered(6000)
	if store.longest != apilimit.SessionCalls {
		t.Errorf("%d calls were under way at once", store.longest)
	}
}

// A node that stops ends the waits, answers what it has begun and refuses the rest.
func TestADrainedSession(t *testing.T) {
	h, store := startWithPolicy(t)
	store.hold = func(op admission.Op) bool { return holdWaits(op) || op.(*admission.Acquire).Tenant == "slow" }
	c := h.Session(t, Soon(t))
	first := c.Send(waiting("acme"), OTP("slow"))
	Until(t, "both are under way", func() bool { return store.inLine() == 2 })
	stopped := make(chan struct{})
	go func() { h.server.Stop(Soon(t)); close(stopped) }()
	if got := tell(t, failed(c.Answer(first))); got.code != codes.Unavailable || got.reason != "SHUTTING_DOWN" || got.retry == 0 {
		t.Errorf("who waits is told %+v", got)
	}
	if got := tell(t, failed(c.ask(OTP("late")))); got.reason != "SHUTTING_DOWN" {
		t.Errorf("who comes late is told %+v", got)
	}
	store.serve(t.Context(), 1)
	if c.Answer(first+1).GetAcquire().GetDecision().GetPermit() == nil {
		t.Errorf("what was begun got %v", c.Answer(first+1))
	}
	if got := tell(t, c.end()); got.code != codes.Unavailable || got.reason != "SHUTTING_DOWN" {
		t.Errorf("it ended with %+v", got)
	}
	<-stopped
}

func TestAnAbandonedCallLeavesTheLine(t *testing.T) {
	h, store := startWithPolicy(t)
	store.hold = holdWaits
	c := h.Session(t, Soon(t))
	first := c.Send(waiting("acme"), waiting("acme"))
	Until(t, "both are in line", func() bool { return store.inLine() == 2 })
	if err := c.Stream.Send(&admitv1.SessionRequest{Abandoned: []uint64{first, 99}}); err != nil {
		t.Fatal(err)
	}
	if got := tell(t, failed(c.Answer(first))); got.code != codes.Canceled {
		t.Errorf("got %+v", got)
	}
	store.serve(t.Context(), 1)
	if c.Answer(first+1).GetAcquire().GetDecision().GetPermit() == nil {
		t.Errorf("the other got %v", c.Answer(first+1))
	}
}

func TestALostSessionLeavesTheLine(t *testing.T) {
	h, store := startWithPolicy(t)
	store.hold = holdWaits
	ctx, cancel := context.WithCancel(t.Context())
	c := h.Session(t, ctx)
	c.Send(waiting("acme"), waiting("other"))
	Until(t, "both are in line", func() bool { return store.inLine() == 2 })
	cancel()
	Until(t, "both have left it", func() bool { return store.inLine() == 0 })
}

func TestTimeoutsOfASessionsCalls(t *testing.T) {
	h, store := startWithPolicy(t)
	store.hold = holdWaits
	c := h.Session(t, Soon(t))
	timed := Call(waiting("acme"))
	timed.Id, timed.Timeout = 1, durationpb.New(time.Minute)
	untimed := Call(waiting("acme"))
	untimed.Id = 2
	began := time.Now()
	if err := c.Stream.Send(&admitv1.SessionRequest{Calls: []*admitv1.SessionCall{timed, untimed}}); err != nil {
		t.Fatal(err)
	}
	Until(t, "both are in line", func() bool { return store.inLine() == 2 })
	if got := store.line[0].Deadline.Sub(began); got < time.Minute || got > 2*time.Minute {
		t.Errorf("the deadline is in %v", got)
	}
	if !store.line[1].Deadline.IsZero() {
		t.Errorf("there is a deadline at %v", store.line[1].Deadline)
	}
	store.serve(t.Context(), 2)
	c.Answer(2)
}

func TestSessionsAreCounted(t *testing.T) {
	h, store := startWithPolicy(t)
	store.hold = holdWaits
	c := h.Session(t, Soon(t))
	c.ask(OTP("acme"))
	c.Send(waiting("acme"))
	Until(t, "it is in line", func() bool { return store.inLine() == 1 })
	if open, calls := h.Gauge(t, "admit_sessions_open"), h.Gauge(t, "admit_session_calls_open"); open != 1 || calls != 1 {
		t.Errorf("%v sessions and %v calls are open", open, calls)
	}
	c.ask(&admitv1.ReleaseRequest{Token: "x"})
	if decisions, answered := h.Gauge(t, "admit_decisions_total"), h.Gauge(t, "admit_session_calls_total"); decisions != 1 || answered != 2 {
		t.Errorf("%v decisions and %v answers were counted", decisions, answered)
	}
	if got := scrape(t, h.Reg); !strings.Contains(got, `admit_session_calls_total{call="Release",grpc_code="InvalidArgument"} 1`) {
		t.Errorf("got %s", got)
	}
	store.serve(t.Context(), 1)
	c.Answer(2)
	if err := c.Stream.CloseSend(); err != nil {
		t.Fatal(err)
	}
	_ = c.end()
	Until(t, "nothing is open", func() bool {
		return h.Gauge(t, "admit_sessions_open") == 0 && h.Gauge(t, "admit_session_calls_open") == 0
	})
}

func TestSessionsOfWhoIsNotKnown(t *testing.T) {
	store := NewStore()
	h := startWith(t, store, server.Options{Guard: fakeGuard("secret")}, insecure.NewCredentials())
	c := h.Session(t, Soon(t))
	if got := tell(t, c.end()); got.code != codes.Unauthenticated || got.reason != "UNAUTHENTICATED" {
		t.Errorf("it ended with %+v", got)
	}
	c = h.Session(t, metadata.AppendToOutgoingContext(Soon(t), "authorization", "Bearer secret"))
	if got := tell(t, failed(c.ask(OTP("acme")))); got.reason != "POOL_NOT_FOUND" {
		t.Errorf("got %+v", got)
	}
}
