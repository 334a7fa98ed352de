package client

import (
	"context"
	"errors"
	"io"
	"runtime"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/admitd/admit/internal/failover"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A session is replaced when it reaches one of these limits. That keeps it within the default
// limits of proxies, which apply to a whole stream (nginx allows a 1 MB body), lets a load balancer
// move it, and picks up a new bearer token.
const (
	maxStreamAge   = 10 * time.Second
	maxStreamBytes = 512 << 10
	// maxStreamCalls stays below the 4096 open calls at which a server stops reading.
	maxStreamCalls = 3072
)

// session is one stream and the calls on it. sessions.mu guards it.
type session struct {
	owner *sessions
	// ping is set if the stream starts with a ping, to find out whether sessions are supported.
	ping bool
	// node is the node that the stream is connected to.
	node failover.PickedNode
	// wake signals that there is something to send.
	wake chan struct{}

	// heard is when the last response arrived.
	heard time.Time
	// retired means that the session takes no new calls. drained means that it also has none left
	// in flight.
	retired, drained bool
	bytes            int
	// queue holds the calls that have not been sent, and sent those in flight, by ID. abandoned
	// holds the IDs of cancelled calls that the server has not been told about yet.
	queue     []*sessionCall
	sent      map[uint64]*sessionCall
	abandoned []uint64
	// slowTimer runs wakeSlow. It is nil once wakeSlow has woken every open call.
	slowTimer *time.Timer
}

func (s *session) notify() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// leave abandons a call whose context has ended. If it timed out and the node has been silent
// since it was sent, the session is retired so that another node can be tried.
func (s *session) leave(p *sessionCall, why error) {
	told := status.FromContextError(why).Err()
	if silent := s.drop(p, told); silent && errors.Is(why, context.DeadlineExceeded) {
		s.noteNodeFailure(told)
		s.retire() // a load balancer may send the next stream elsewhere
	}
}

// drop removes a call and fails it with told. It reports whether the call was sent and the stream
// has received nothing since.
func (s *session) drop(p *sessionCall, told error) (silent bool) {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	if i := slices.Index(s.queue, p); i >= 0 {
		s.queue = slices.Delete(s.queue, i, i+1)
		p.finish(nil, told)
		return false
	}
	id := p.frame.GetId()
	if s.sent[id] != p {
		return false // its response has just arrived
	}
	delete(s.sent, id)
	s.abandoned = append(s.abandoned, id)
	s.notify()
	p.finish(nil, told)
	return s.heard.Before(p.sentAt)
}

// noteNodeFailure reports a failed call to the leader tracking, and retires the session if calls should now
// go to another node.
func (s *session) noteNodeFailure(err error) {
	addr, nodes := s.node.Load(), s.owner.nodes
	if addr == nil || nodes == nil {
		return
	}
	nodes.NoteCallResult(*addr, balancer.DoneInfo{Err: err})
	s.retireIfNodeChanged()
}

// retireIfNodeChanged retires the session if new calls should go to another node.
func (s *session) retireIfNodeChanged() {
	addr := s.node.Load()
	if next := s.owner.nodes.Next(); addr != nil && next != "" && next != *addr {
		s.retire()
	}
}

// retire stops the session from taking new calls. Its existing calls continue.
func (s *session) retire() {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	s.retireLocked()
}

func (s *session) retireLocked() {
	if s.owner.current == s {
		s.owner.current = nil
	}
	s.retired = true
	s.notify()
}

// run carries calls until the stream breaks, or until the session is retired and all its calls have
// ended.
func (s *session) run() {
	ctx, cancel := context.WithCancel(s.node.Attach(s.owner.ctx))
	defer cancel()
	defer time.AfterFunc(maxStreamAge, s.retire).Stop()
	defer context.AfterFunc(s.owner.client, s.wakeSlow)()
	if s.ping {
		defer time.AfterFunc(pingTimeout, func() {
			if !s.responded() {
				cancel()
			}
		}).Stop()
	}
	raw, err := s.owner.conn.NewStream(ctx, &admitv1.SessionService_ServiceDesc.Streams[0], admitv1.SessionService_Session_FullMethodName, grpc.StaticMethod())
	if err != nil {
		s.end(err)
		return
	}
	stream := &grpc.GenericClientStream[admitv1.SessionRequest, admitv1.SessionResponse]{ClientStream: raw}
	broken := make(chan struct{})
	go func() {
		defer close(broken)
		err = s.receive(raw)
	}()
	if !s.ping || stream.Send(&admitv1.SessionRequest{}) == nil { // if Send fails, receive gets the error
		s.transmit(stream, broken)
	}
	<-broken
	s.end(err)
}

func (s *session) responded() bool {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	return !s.heard.IsZero()
}

// end finishes the calls that are left when the stream ends. Those that had no effect may get errNotCarried, so that
// they are sent again as unary calls. The others fail.
func (s *session) end(why error) {
	ss := s.owner
	ss.mu.Lock()
	defer ss.mu.Unlock()
	s.retireLocked()
	if !s.drained && ss.current == nil { // otherwise a newer stream shows whether sessions work
		ss.support.failed(why, !s.heard.IsZero(), time.Now())
		if s.heard.IsZero() {
			ss.waits.SetLimit(unaryWaits)
		}
	}
	sent := streamError(why)
	queued := sent
	switch {
	case ss.ctx.Err() != nil:
		sent, queued = errClosed, errClosed
	case s.heard.IsZero() && status.Code(why) == codes.Unimplemented:
		sent, queued = errNotCarried, errNotCarried
	case ss.optional:
		queued = errNotCarried
	}
	for _, p := range s.queue {
		p.finish(nil, queued)
	}
	for _, p := range s.sent {
		p.finish(nil, sent)
	}
	s.queue, s.sent = nil, nil
}

// streamError returns the error for the calls on a stream that ended. A proxy may end a stream for
// reasons unrelated to its calls, such as its total size, so such errors become UNAVAILABLE and are
// retried.
func streamError(why error) error {
	switch st := status.Convert(why); {
	case errors.Is(why, io.EOF):
		return errEnded
	case len(st.Details()) > 0, st.Code() == codes.Unavailable, st.Code() == codes.Unauthenticated, st.Code() == codes.PermissionDenied:
		return why
	default:
		return status.Errorf(codes.Unavailable, "the session broke: %v: %s", st.Code(), st.Message())
	}
}

// transmit sends queued calls until the stream breaks or the session is drained. Calls accumulate during each send,
// and transmit yields the processor before the next one, so that runnable callers can add their calls. There is no
// other batching delay.
func (s *session) transmit(stream admitv1.SessionService_SessionClient, broken <-chan struct{}) {
	for {
		runtime.Gosched()
		req, over := s.take(time.Now())
		switch {
		case req != nil:
			if stream.Send(req) != nil {
				return // receive gets the error
			}
			continue
		case over:
			_ = stream.CloseSend() // never fails
			return
		}
		select {
		case <-s.wake:
		case <-broken:
			return
		}
	}
}

// take returns the next message, or nil if there is nothing to send. over means that there never
// will be, because the session is drained.
func (s *session) take(now time.Time) (req *admitv1.SessionRequest, over bool) {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	n := countFitting(s.queue)
	gone := min(len(s.abandoned), maxStreamCalls)
	if n+gone == 0 {
		s.drained = s.retired && len(s.sent) == 0
		return nil, s.drained
	}
	req = &admitv1.SessionRequest{Abandoned: s.abandoned[:gone:gone], Calls: make([]*admitv1.SessionCall, n)}
	for i, p := range s.queue[:n] {
		if !p.deadline.IsZero() {
			left := max(p.deadline.Sub(now), 0)
			p.timeout.Seconds, p.timeout.Nanos, p.frame.Timeout = int64(left/time.Second), int32(left%time.Second), &p.timeout
		}
		p.sentAt = now
		req.Calls[i] = &p.frame
		s.sent[p.frame.GetId()] = p
	}
	s.queue, s.abandoned = slices.Delete(s.queue, 0, n), s.abandoned[gone:]
	return req, false
}

// receiveEncoded returns the bytes of the next SessionResponse.
func (s *session) receiveEncoded(stream grpc.ClientStream) ([]byte, error) {
	if s.owner.intercepted {
		var response admitv1.SessionResponse
		if err := stream.RecvMsg(&response); err != nil {
			return nil, err
		}
		return response.MarshalVT()
	}
	var encoded emptypb.Empty // keeps every field as an unknown one
	err := stream.RecvMsg(&encoded)
	return encoded.ProtoReflect().GetUnknown(), err
}

// receive delivers responses until the stream ends, and returns its error.
func (s *session) receive(stream grpc.ClientStream) error {
	var buffer []answer
	for {
		encoded, err := s.receiveEncoded(stream)
		if err != nil {
			return err
		}
		answers, leader, err := splitResponse(encoded, buffer[:0])
		if err != nil {
			return err
		}
		if failure := s.settle(answers); failure != nil {
			s.noteNodeFailure(failure)
		}
		clear(answers)
		buffer = answers
		if leader != "" && s.owner.nodes != nil {
			s.owner.nodes.Prefer(leader)
			s.retireIfNodeChanged()
		}
	}
}

// settle delivers responses to their calls. If any of them is UNAVAILABLE, it returns that error.
func (s *session) settle(answers []answer) (trouble error) {
	s.owner.mu.Lock()
	defer s.owner.mu.Unlock()
	s.heard = time.Now()
	if !s.owner.support.confirmed {
		s.owner.support.confirmed = true
		s.owner.waits.SetLimit(sessionWaits)
	}
	for _, a := range answers {
		p := s.sent[a.id]
		if p == nil {
			continue // its caller has gone
		}
		delete(s.sent, a.id)
		if status.Code(a.err) == codes.Unavailable {
			trouble = a.err
		}
		p.finish(a.response, a.err)
	}
	if s.retired && len(s.sent) == 0 {
		s.notify()
	}
	return trouble
}
