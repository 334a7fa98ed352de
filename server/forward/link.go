package forward

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	"github.com/admitd/admit/server/internal/limiter"
	spb "google.golang.org/genproto/googleapis/rpc/status"
)

const (
	// These limit the size of one message, in either direction. Its last call or response may exceed batchBytes.
	batchBytes = 64 << 10
	batchCalls = 256
	// partingTime is how long a cancelled call waits for its response. The leader may take a second to
	// determine the outcome.
	partingTime = 3 * time.Second
)

// link is the forwarding stream to one node, and the calls on it. The stream is opened by the first call, or by
// Forwarder.Connect.
type link struct {
	addr    string
	conn    *connection
	log     *slog.Logger
	metrics *Metrics
	// ctx is cancelled by cut, which shuts the link down.
	ctx context.Context
	cut context.CancelFunc
	// wake signals run that there is something to send, or that it should open a stream.
	wake chan struct{}
	// failures tracks consecutive failures to open a stream to the leader. See also checkReached.
	failures failureStreak
	// reached is the ID of the node at the other end of the open stream. It is nil without a stream.
	reached atomic.Pointer[string]

	mu sync.Mutex
	// gone is set once the link has shut down and accepts no calls.
	gone   bool
	lastID uint64
	queue  queue
	room   room
	window window
	// sent holds the calls that await a response. abandoned lists the IDs of cancelled calls that
	// the leader has yet to be told of.
	sent      map[uint64]*pending
	abandoned []uint64
	// heard is the time of the last response, or of the link's creation.
	heard time.Time
}

func (l *link) silence() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return time.Since(l.heard)
}

// pending is a forwarded call that has no outcome yet.
type pending struct {
	frame *forwardv1.Call
	// deadline is zero where there is none.
	deadline time.Time
	waits    bool
	tenant   string
	// open and queued are its entries in the link's room.
	open, queued limiter.Wait

	// done is called once response or err is set. For a call that was queued, it runs under the link's lock.
	done     func()
	response []byte
	err      error
}

func newPending(c Call) *pending {
	return &pending{waits: c.Waits, tenant: c.Tenant, frame: &forwardv1.Call{Method: c.Method, Request: c.Request, Principal: c.Principal, Traceparent: c.Traceparent}}
}

// do implements Forwarder.Do.
func (l *link) do(ctx context.Context, c Call, stop <-chan struct{}) ([]byte, error) {
	p, done := newPending(c), make(chan struct{})
	p.done = func() { close(done) }
	p.deadline, _ = ctx.Deadline()
	if err := l.enter(p); err != nil {
		return nil, err
	}
	select {
	case <-done:
		return p.response, p.err
	case <-ctx.Done():
		return l.leave(p, ctx.Err())
	case <-stop:
	}
	l.part(p)
	select {
	case <-done:
		return p.response, p.err
	case <-ctx.Done():
		return l.leave(p, ctx.Err())
	}
}

// enter queues a call.
func (l *link) enter(p *pending) error {
	size := len(p.frame.Request)
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case size > MaxRequest:
		return fmt.Errorf("%w: it has %d bytes", ErrTooLarge, size)
	case l.gone:
		return fmt.Errorf("%w: %s is no longer the leader", ErrNotSent, l.addr)
	}
	admitted := l.room.enter(p)
	if !admitted {
		return ErrBusy
	}
	l.lastID++
	p.frame.Id = l.lastID
	l.queue.push(p)
	l.metrics.open.Inc()
	l.notify()
	return nil
}

// part cancels a call, and fails it if no response arrives within partingTime.
func (l *link) part(p *pending) {
	l.abandon(p)
	time.AfterFunc(partingTime, func() { _, _ = l.leave(p, context.Canceled) })
}

// abandon fails a queued call, or asks the leader to cancel a sent one and respond.
func (l *link) abandon(p *pending) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.queue.remove(p) {
		l.finishLocked(p, nil, fmt.Errorf("%w: this node is stopping", ErrNotSent))
	} else if l.sent[p.frame.Id] == p {
		l.abandoned = append(l.abandoned, p.frame.Id)
		l.notify()
	}
}

// leave stops waiting for a call, and returns its outcome. An unsent call fails with why. A sent
// one is cancelled at the leader, and fails with ErrLost.
func (l *link) leave(p *pending, why error) ([]byte, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case l.queue.remove(p):
		l.finishLocked(p, nil, why)
	case l.sent[p.frame.Id] == p:
		delete(l.sent, p.frame.Id)
		l.abandoned = append(l.abandoned, p.frame.Id)
		l.notify()
		l.finishLocked(p, nil, fmt.Errorf("%w: %w", ErrLost, why))
	}
	return p.response, p.err
}

func (l *link) finishLocked(p *pending, response []byte, err error) {
	l.room.leave(p)
	l.metrics.open.Dec()
	p.response, p.err = response, err
	p.done()
}

func (l *link) notify() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// run sends calls until the link is cut. Whenever it is woken without an open stream, it opens a
// new one.
func (l *link) run() {
	defer l.end()
	reached := true
	for {
		select {
		case <-l.wake:
		case <-l.ctx.Done():
			return
		}
		err := l.session()
		if err != nil && reached && l.ctx.Err() == nil {
			l.log.Warn("cannot forward calls to the leader", "addr", l.addr, "error", err)
		}
		reached = err == nil
	}
}

// end fails the queued calls and closes the connection.
func (l *link) end() {
	l.mu.Lock()
	l.gone = true
	l.mu.Unlock()
	l.refuse(fmt.Errorf("%w: %s is no longer the leader", ErrNotSent, l.addr))
	if err := l.conn.Close(); err != nil {
		l.log.Warn("closing a connection failed", "addr", l.addr, "error", err)
	}
}

// session opens a stream and sends calls over it until it ends. It returns an error only if the
// stream could not be opened.
func (l *link) session() error {
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	defer l.reached.Store(nil)
	stream, err := l.open(ctx, cancel)
	if l.conn.peerIsBusy(errors.Is(err, context.DeadlineExceeded)) {
		l.failures.record(nil)
	} else {
		l.failures.record(err)
	}
	if err != nil {
		l.refuse(fmt.Errorf("%w: %v", ErrNotSent, err))
		return err
	}
	broken := make(chan struct{})
	var why error
	go func() {
		defer close(broken)
		why = l.receive(stream)
	}()
	l.transmit(stream, broken)
	cancel()
	<-broken
	if errors.Is(why, io.EOF) {
		// A clean close: the leader has responded to every call that it started.
		l.settle(fmt.Errorf("%w: %s is stopping", ErrNotSent, l.addr))
	} else {
		// Use %v, not %w: a transport status must not be mistaken for the leader's response.
		l.settle(fmt.Errorf("%w: %v", ErrLost, why))
	}
	return nil
}

// open opens a stream, and waits up to openWithin for the leader to accept it.
func (l *link) open(ctx context.Context, cancel context.CancelFunc) (forwardv1.ForwardService_ForwardClient, error) {
	late := time.AfterFunc(openWithin, cancel)
	stream, err := forwardv1.NewForwardServiceClient(l.conn).Forward(ctx)
	if err != nil {
		return nil, err
	}
	header, err := stream.Header()
	if err == nil && header == nil {
		_, err = stream.Recv() // returns the status with which the stream was rejected
	}
	if ids := header.Get(nodeHeader); len(ids) == 1 && ids[0] != "" {
		l.reached.Store(&ids[0])
	}
	if !late.Stop() {
		err = context.DeadlineExceeded
	}
	return stream, err
}

// nodeHeader has the receiver's node ID.
const nodeHeader = "admit-node-id"

// checkReached counts a stream to any node but the leader as a failure. That node refuses every call.
func (l *link) checkReached(leaderID string) {
	reached := l.reached.Load()
	if reached == nil {
		return
	}
	var err error
	if *reached != leaderID {
		err = fmt.Errorf("its grpc_advertise leads to the node %s; give each node its own address", *reached)
	}
	first := l.failures.record(err)
	if first {
		l.log.Warn("cannot forward calls to the leader", "addr", l.addr, "error", err)
	}
}

// transmit sends what is queued until the stream breaks.
func (l *link) transmit(stream forwardv1.ForwardService_ForwardClient, broken <-chan struct{}) {
	for {
		for req := l.take(time.Now()); req != nil; req = l.take(time.Now()) {
			if stream.Send(req) != nil {
				return // receive gets the stream's error
			}
		}
		select {
		case <-l.wake:
		case <-broken:
			return
		}
	}
}

// take returns the next message, or nil if there is nothing to send. Cancellations go in separate
// messages, because one request can fill a message.
func (l *link) take(now time.Time) *forwardv1.ForwardRequest {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := min(len(l.abandoned), batchCalls); n > 0 {
		req := &forwardv1.ForwardRequest{Abandoned: l.abandoned[:n:n]}
		l.abandoned = l.abandoned[n:]
		return req
	}
	if l.queue.empty() || l.window.full() {
		return nil
	}
	req, size := &forwardv1.ForwardRequest{}, 0
	for !l.queue.empty() && len(req.Calls) < batchCalls {
		own := len(l.queue.peek().frame.Request)
		if len(req.Calls) > 0 && size+own > batchBytes {
			break
		}
		size += own
		p := l.queue.pop()
		if !p.deadline.IsZero() {
			p.frame.Timeout = durationpb.New(max(p.deadline.Sub(now), 0))
		}
		req.Calls = append(req.Calls, p.frame)
		l.sent[p.frame.Id] = p
		l.room.dequeue(p)
	}
	if l.window.sent(len(req.Calls), size) {
		l.lastID++
		l.window.mark(l.lastID)
		// Not last, because Go runs the newest goroutine ahead of those that wait.
		req.Calls = slices.Insert(req.Calls, 0, &forwardv1.Call{Id: l.lastID})
	}
	return req
}

// receive completes calls with their responses until the stream ends, and returns its error.
func (l *link) receive(stream forwardv1.ForwardService_ForwardClient) error {
	for {
		resp, err := stream.Recv()
		if err != nil {
			return err
		}
		l.mu.Lock()
		l.heard = time.Now()
		for _, a := range resp.GetAnswers() {
			if p := l.sent[a.GetId()]; p != nil {
				delete(l.sent, a.GetId())
				l.finishLocked(p, a.GetResponse(), failureOf(a))
			} else if l.window.answered(a.GetId()) {
				l.notify()
			}
		}
		l.mu.Unlock()
	}
}

// failureOf returns the status error in a response, or nil if the call succeeded.
func failureOf(a *forwardv1.Answer) error {
	f := a.GetFailure()
	if f == nil {
		return nil
	}
	told := status.FromProto(&spb.Status{Code: f.GetCode(), Message: f.GetMessage(), Details: f.GetDetails()}).Err()
	if told == nil {
		return fmt.Errorf("%w: invalid response from the leader", ErrLost)
	}
	return told
}

// settle fails the calls that were sent on a stream that has ended.
func (l *link) settle(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, p := range l.sent {
		delete(l.sent, id)
		l.finishLocked(p, nil, why)
	}
	l.abandoned, l.window = nil, window{}
	if !l.queue.empty() {
		l.notify()
	}
}

// refuse fails all unsent calls.
func (l *link) refuse(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for !l.queue.empty() {
		l.finishLocked(l.queue.pop(), nil, why)
	}
}
