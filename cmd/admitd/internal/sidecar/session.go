package sidecar

import (
	"context"
	"errors"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/rpc/apilimit"
	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/internal/share"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// maxAnswerBytes is the size at which a response message takes no more call results.
const maxAnswerBytes = 256 << 10

// sessions serves SessionService. It handles each call on a stream as if it were a unary call.
type sessions struct {
	admitv1.UnsafeSessionServiceServer
	gate      *gate
	admission *admission
}

// session is one worker's stream, and the calls in flight on it.
type session struct {
	*sessions
	stream     admitv1.SessionService_SessionServer
	ctx        context.Context
	goroutines *goroutinePool
	calls      sync.WaitGroup
	// wake signals that there is something to send, or that the session is over. room signals that
	// another call can start.
	wake, room chan struct{}
	// pinged is set while a ping has no response.
	pinged atomic.Bool
	// seen is scratch space for finding duplicate call IDs in one message.
	seen map[uint64]struct{}
	// sending serializes sends. The reading goroutine must not send once unheard is set: the
	// stream has ended, or is about to.
	sending sync.Mutex
	unheard bool

	// mu guards what follows.
	mu sync.Mutex
	// open holds the cancel function of each running call, by ID. answers are waiting to be sent.
	// unanswered counts the calls in both.
	open       map[uint64]context.CancelFunc
	answers    []*admitv1.SessionAnswer
	unanswered int
	// over means that no more calls may start. ended means that all calls have also finished.
	over, ended bool
}

// Session implements SessionServiceServer.
func (srv *sessions) Session(stream admitv1.SessionService_SessionServer) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	s := &session{
		// Calls do not inherit the stream's headers, and cannot set any.
		sessions: srv, stream: stream, ctx: grpc.NewContextWithServerTransportStream(metadata.NewIncomingContext(ctx, nil), nil),
		wake: make(chan struct{}, 1), room: make(chan struct{}, 1),
		seen: make(map[uint64]struct{}), open: make(map[uint64]context.CancelFunc),
		goroutines: newGoroutinePool(ctx),
	}
	ended := make(chan error, 1)
	go func() { ended <- s.read() }() // exits at the latest when Session returns and the stream ends
	written := make(chan struct{})
	go func() {
		defer close(written)
		if s.write() != nil {
			cancel() // no more answers can be sent
		}
	}()
	var why error
	select {
	case why = <-ended:
	case <-srv.gate.closing.Done():
		why = errStopping
	}
	s.mu.Lock()
	s.over = true
	s.mu.Unlock()
	s.calls.Wait()
	s.mu.Lock()
	s.ended = true
	s.mu.Unlock()
	notify(s.wake)
	<-written
	return why
}

// read starts and cancels calls as the worker requests. It returns the error that ended the
// stream, or nil if the worker closed its side.
func (s *session) read() error {
	for {
		req, err := s.stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case len(req.GetCalls())+len(req.GetAbandoned()) == 0: // a ping
			s.pinged.Store(true)
			notify(s.wake)
			continue
		}
		if err := s.check(req); err != nil {
			return err
		}
		if err := s.begin(req.GetCalls()); err != nil {
			return err
		}
	}
}

// check cancels the calls that a message abandons. It returns an error if the message exceeds a
// limit or has an invalid call ID.
func (s *session) check(req *admitv1.SessionRequest) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range req.GetAbandoned() {
		if giveUp := s.open[id]; giveUp != nil {
			giveUp()
		}
	}
	in := req.GetCalls()
	if len(in) > apilimit.Items || len(req.GetAbandoned()) > apilimit.SessionCalls {
		return status.Errorf(codes.InvalidArgument, "a message has %d calls and %d cancellations; the limits are %d and %d",
			len(in), len(req.GetAbandoned()), apilimit.Items, apilimit.SessionCalls)
	}
	clear(s.seen)
	for i, c := range in {
		s.seen[c.GetId()] = struct{}{}
		if id := c.GetId(); id == 0 || len(s.seen) == i || s.open[id] != nil {
			return status.Errorf(codes.InvalidArgument, "calls[%d].id is %d, must be non-zero and not used by an open call", i, id)
		}
	}
	return nil
}

// begin starts a message's calls. Those that leased tokens cover are answered immediately, together.
// Each of the others starts once the session has room for it.
func (s *session) begin(calls []*admitv1.SessionCall) error {
	began := time.Now()
	var granted []*admitv1.SessionAnswer
	var others []func()
	for _, c := range calls {
		answer, acquire := s.grant(c)
		if answer != nil {
			granted = append(granted, answer)
			continue
		}
		others = append(others, func() { s.start(c, acquire) })
	}
	if len(granted) > 0 {
		if err := s.enter(len(granted)); err != nil {
			return err
		}
		s.gate.metrics.granted(len(granted), began)
		s.queueAnswers(granted...)
		if _, err := s.send(); err != nil { // faster than waking the writer goroutine
			return err
		}
	}
	for _, start := range others {
		if err := s.enter(1); err != nil {
			return err
		}
		start()
	}
	return nil
}

// enter waits until the session is below apilimit.SessionCalls, and then counts n more calls. It fails if
// the session ends first.
func (s *session) enter(n int) error {
	for {
		s.mu.Lock()
		free := s.unanswered < apilimit.SessionCalls
		if free {
			s.unanswered += n
		}
		s.mu.Unlock()
		if free {
			return nil
		}
		s.gate.metrics.limits.Reached(saturation.SessionCalls)
		select {
		case <-s.room:
		case <-s.ctx.Done():
			return s.ctx.Err()
		}
	}
}

// grant serves a call from leased tokens if it can. Otherwise it returns the Acquire handler to use.
func (s *session) grant(c *admitv1.SessionCall) (*admitv1.SessionAnswer, acquiring) {
	in := c.GetAcquire()
	if in == nil || !share.EligibleExactly(in) || s.gate.closing.Err() != nil {
		return nil, s.admission.Acquire
	}
	got := s.admission.shares.Try(in)
	if got.Grant == nil {
		return nil, func(ctx context.Context, in *admitv1.AcquireRequest) (*admitv1.AcquireResponse, error) {
			return s.admission.spend(ctx, in, got)
		}
	}
	return &admitv1.SessionAnswer{Id: c.GetId(), Outcome: &admitv1.SessionAnswer_Acquire{Acquire: got.Grant}}, nil
}

// acquiring is a handler for Acquire.
type acquiring func(context.Context, *admitv1.AcquireRequest) (*admitv1.AcquireResponse, error)

// start runs a call in the goroutine pool and queues its answer. It does nothing if the session is
// over.
func (s *session) start(c *admitv1.SessionCall, acquire acquiring) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over {
		return
	}
	ctx, giveUp := s.context(c)
	s.open[c.GetId()] = giveUp
	s.calls.Add(1)
	s.goroutines.do(func() {
		defer s.calls.Done()
		a := s.answer(ctx, c, acquire)
		giveUp()
		s.mu.Lock()
		delete(s.open, c.GetId())
		s.mu.Unlock()
		s.queueAnswers(a)
		notify(s.wake)
	})
}

// context returns a call's context, with the call's own timeout and trace context.
func (s *session) context(c *admitv1.SessionCall) (ctx context.Context, giveUp context.CancelFunc) {
	ctx = s.ctx
	if c.GetTraceparent() != "" {
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(traceHeader, c.GetTraceparent()))
	}
	if t := c.GetTimeout(); t != nil {
		return context.WithTimeout(ctx, t.AsDuration())
	}
	return context.WithCancel(ctx)
}

// answer runs a call's handler, and returns the response or error as a SessionAnswer.
func (s *session) answer(ctx context.Context, c *admitv1.SessionCall, acquire acquiring) *admitv1.SessionAnswer {
	out := &admitv1.SessionAnswer{Id: c.GetId()}
	var err error
	switch in := c.GetRequest().(type) {
	case *admitv1.SessionCall_Acquire:
		a := &admitv1.SessionAnswer_Acquire{}
		a.Acquire, err = through(ctx, s.gate, admitv1.AdmissionService_Acquire_FullMethodName, in.Acquire, acquire)
		out.Outcome = a
	case *admitv1.SessionCall_Renew:
		a := &admitv1.SessionAnswer_Renew{}
		a.Renew, err = through(ctx, s.gate, admitv1.AdmissionService_Renew_FullMethodName, in.Renew, s.admission.Renew)
		out.Outcome = a
	case *admitv1.SessionCall_Release:
		a := &admitv1.SessionAnswer_Release{}
		a.Release, err = through(ctx, s.gate, admitv1.AdmissionService_Release_FullMethodName, in.Release, s.admission.Release)
		out.Outcome = a
	default:
		err = status.Error(codes.InvalidArgument, "unknown request type")
	}
	if err != nil {
		p := status.Convert(err).Proto()
		out.Outcome = &admitv1.SessionAnswer_Failure{Failure: &admitv1.CallStatus{
			Code: p.GetCode(), Message: p.GetMessage(), Details: p.GetDetails(),
		}}
	}
	return out
}

// through runs a session call through the gate, like a unary call.
func through[Req, Resp any](
	ctx context.Context, g *gate, method string, in Req, handler func(context.Context, Req) (Resp, error),
) (resp Resp, err error) {
	_, err = g.unary(ctx, in, &grpc.UnaryServerInfo{FullMethod: method}, func(ctx context.Context, _ any) (any, error) {
		resp, err = handler(ctx, in)
		return resp, err
	})
	return resp, err
}

// queueAnswers queues answers for sending.
func (s *session) queueAnswers(answers ...*admitv1.SessionAnswer) {
	s.mu.Lock()
	s.answers = append(s.answers, answers...)
	s.mu.Unlock()
}

// write sends queued answers until the session has ended or a send fails.
func (s *session) write() error {
	for {
		runtime.Gosched() // let calls that are about to finish join this message
		if over, err := s.send(); over || err != nil {
			return err
		}
		<-s.wake
	}
}

// send sends all queued answers, in as few messages as fit. over means that nothing more will be
// sent.
func (s *session) send() (over bool, err error) {
	s.sending.Lock()
	defer s.sending.Unlock()
	for !s.unheard {
		resp, over := s.take()
		if resp == nil {
			s.unheard = over
			return over, nil
		}
		if err := s.stream.Send(resp); err != nil {
			s.unheard = true
			return true, err
		}
		s.sent(len(resp.GetAnswers()))
	}
	return true, nil
}

// take dequeues the next message, or returns nil if there is nothing to send. over means that there
// will be no more messages.
func (s *session) take() (resp *admitv1.SessionResponse, over bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.pinged.Swap(false) {
		return &admitv1.SessionResponse{}, false
	}
	n := 0
	for size := 0; n < min(len(s.answers), apilimit.Items) && size < maxAnswerBytes; n++ {
		size += s.answers[n].SizeVT()
	}
	if n == 0 {
		return nil, s.ended
	}
	resp = &admitv1.SessionResponse{Answers: s.answers[:n:n]}
	s.answers = s.answers[n:]
	if len(s.answers) == 0 {
		s.answers = nil // so that what was sent can be freed
	}
	return resp, false
}

// sent stops counting n answered calls against apilimit.SessionCalls.
func (s *session) sent(n int) {
	s.mu.Lock()
	s.unanswered -= n
	s.mu.Unlock()
	notify(s.room)
}
