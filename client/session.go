package client

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/admitd/admit/internal/failover"
	"github.com/admitd/admit/internal/outage"
	"github.com/admitd/admit/internal/rpc/longwait"
	"github.com/admitd/admit/internal/waitlimit"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// WithSession sends Acquire, Renew and Release calls over a shared stream. By default
// only concurrent calls share a stream, and none do with [WithDialOptions]. gRPC interceptors
// see the stream and not its calls, and a call's outgoing metadata is not sent.
//
// Calls are unary if the server does not support sessions.
func WithSession() Option {
	return func(c *config) { c.session = allCalls }
}

// WithoutSession makes every Acquire, Renew and Release a unary RPC, for example so that a proxy can log or route
// each one.
func WithoutSession() Option {
	return func(c *config) { c.session = noCalls }
}

// sessions multiplexes a client's calls over Session streams. New calls go to the current session. A
// replaced session stays open until its calls have their responses.
type sessions struct {
	client *lifetime
	conn   grpc.ClientConnInterface
	// unary is for the calls that a session cannot or need not carry.
	unary PermitCalls
	// optional is set unless the caller used WithSession. An optional session must be transparent: a
	// call is unary whenever a session would delay it or change its meaning.
	optional bool
	// intercepted means that the caller's interceptors or codec may see the messages, and expect their real types.
	intercepted bool
	// nodes is nil if gRPC resolves the target itself.
	nodes     *failover.Nodes
	addresses *addressCheck
	traces    *traces
	life      *outage.Monitor
	// waits limits how many requests wait in the cluster at once: sessionWaits if sessions work, unaryWaits if they
	// do not, and coldWaits until that is known. WithSession assumes at first that they work.
	waits *waitlimit.Limiter
	// waitingUnary counts the waiting calls that no session carries, if optional is set.
	waitingUnary atomic.Int64
	// inFlight counts the open calls, including unary ones.
	inFlight atomic.Int64

	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	// mu guards the fields below, and the mutable fields of each session.
	mu      sync.Mutex
	current *session
	support sessionSupport
	lastID  uint64
}

func newSessions(client *lifetime, conn grpc.ClientConnInterface, mode sessionMode, nodes *failover.Nodes, traces *traces) *sessions {
	ctx, cancel := context.WithCancel(context.Background())
	ss := &sessions{
		client: client, conn: conn, unary: admitv1.NewAdmissionServiceClient(conn), nodes: nodes, traces: traces,
		optional: mode == concurrentCalls, support: sessionSupport{assumed: mode == allCalls},
		waits: waitlimit.New(coldWaits), ctx: ctx, cancel: cancel,
	}
	if !ss.optional {
		ss.waits.SetLimit(sessionWaits)
	}
	return ss
}

// retire sends further calls on a new stream.
func (ss *sessions) retire() {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	if ss.current != nil {
		ss.current.retireLocked()
	}
}

// close ends the calls on all sessions, and waits for the sessions' goroutines.
func (ss *sessions) close() {
	ss.mu.Lock()
	ss.cancel()
	ss.mu.Unlock()
	ss.running.Wait()
}

// Acquire implements PermitCalls.
func (ss *sessions) Acquire(ctx context.Context, in *admitv1.AcquireRequest, opts ...grpc.CallOption) (*admitv1.AcquireResponse, error) {
	return ss.acquire(&call{caller: ctx}, in, everything, opts...)
}

func (ss *sessions) acquire(rpc *call, in *admitv1.AcquireRequest, d detail, opts ...grpc.CallOption) (*admitv1.AcquireResponse, error) {
	defer ss.inFlight.Add(-1)
	if ss.begin(rpc.caller) {
		if err := ss.addresses.verify(rpc); err != nil {
			return nil, err
		}
		p := new(sessionCall)
		p.acquire.Acquire, p.frame.Request = in, &p.acquire
		if err := ss.do(rpc, p); err == nil {
			resp, err := decodeAcquire(p.response, d)
			ss.life.Note(resp, err)
			return resp, err
		} else if !errors.Is(err, errNotCarried) {
			return nil, err
		}
	}
	if ss.optional && longwait.MayWait(in) {
		defer ss.waitingUnary.Add(-1)
		if ss.waitingUnary.Add(1) > unaryWaits {
			return nil, errManyWaits
		}
	}
	return ss.unary.Acquire(rpc.attemptContext(), in, opts...)
}

// Renew implements PermitCalls.
func (ss *sessions) Renew(ctx context.Context, in *admitv1.RenewRequest, opts ...grpc.CallOption) (*admitv1.RenewResponse, error) {
	defer ss.inFlight.Add(-1)
	if ss.begin(ctx) {
		p, resp := new(sessionCall), new(admitv1.RenewResponse)
		p.frame.Request = &admitv1.SessionCall_Renew{Renew: in}
		if err := ss.do(&call{caller: ctx}, p); !errors.Is(err, errNotCarried) {
			return orNil(resp, cmp.Or(err, everything.decode(p.response, resp.UnmarshalVT)))
		}
	}
	return ss.unary.Renew(ctx, in, opts...)
}

// Release implements PermitCalls.
func (ss *sessions) Release(ctx context.Context, in *admitv1.ReleaseRequest, opts ...grpc.CallOption) (*admitv1.ReleaseResponse, error) {
	return ss.release(&call{caller: ctx}, in, everything, opts...)
}

func (ss *sessions) release(rpc *call, in *admitv1.ReleaseRequest, d detail, opts ...grpc.CallOption) (*admitv1.ReleaseResponse, error) {
	defer ss.inFlight.Add(-1)
	if ss.begin(rpc.caller) {
		p, resp := new(sessionCall), new(admitv1.ReleaseResponse)
		p.release.Release, p.frame.Request = in, &p.release
		if err := ss.do(rpc, p); !errors.Is(err, errNotCarried) {
			return orNil(resp, cmp.Or(err, d.decode(p.response, resp.UnmarshalVT)))
		}
	}
	return ss.unary.Release(rpc.attemptContext(), in, opts...)
}

// begin counts a call as in flight, and reports whether to try it on a session.
func (ss *sessions) begin(ctx context.Context) bool {
	if alone := ss.inFlight.Add(1) == 1; ss.optional {
		if _, hasMetadata := metadata.FromOutgoingContext(ctx); alone || hasMetadata {
			return false
		}
	}
	ss.mu.Lock()
	defer ss.mu.Unlock()
	return ss.usableLocked() != nil
}

// usableLocked returns the session for new calls, or nil if there is none yet. It opens one if it may.
func (ss *sessions) usableLocked() *session {
	if ss.current == nil && ss.ctx.Err() == nil && ss.support.mayOpen(time.Now()) {
		ss.current = &session{
			owner: ss, ping: !ss.support.usable(),
			wake: make(chan struct{}, 1), sent: make(map[uint64]*sessionCall),
		}
		ss.running.Go(ss.current.run)
	}
	if !ss.support.usable() {
		return nil
	}
	return ss.current
}

// do sends one call. Its errors are those of a unary call, or errNotCarried.
func (ss *sessions) do(rpc *call, p *sessionCall) (err error) {
	var fits bool
	p.size, fits = weigh(&p.frame)
	if !fits {
		return errNotCarried
	}
	if err := rpc.cancelled(); err != nil {
		return status.FromContextError(err).Err()
	}
	if span := ss.traces.startSessionSpan(rpc.caller, &p.frame); span != nil {
		defer func() { endSpan(span, err) }()
	}
	p.done, p.deadline = make(chan bool, 2), rpc.attemptDeadline()
	s := ss.enqueue(p)
	if s == nil {
		return errNotCarried
	}
	if !rpc.mayWaitUntimed() || !p.await(rpc.caller) {
		s.awaitSlow(rpc.attemptContext(), p)
	}
	if p.err != nil || p.frame.GetAcquire() == nil { // sessions.acquire calls Note for a decision, after decoding it
		ss.life.Note(nil, p.err)
	}
	return p.err
}

// enqueue adds a call to the current session and returns that, or nil if there is none.
func (ss *sessions) enqueue(p *sessionCall) *session {
	ss.mu.Lock()
	defer ss.mu.Unlock()
	s := ss.usableLocked()
	if s == nil {
		return nil
	}
	ss.lastID++
	p.frame.Id = ss.lastID
	s.queue = append(s.queue, p)
	s.bytes += p.size
	if s.bytes >= maxStreamBytes || len(s.queue)+len(s.sent) >= maxStreamCalls {
		s.retireLocked()
	}
	s.watchSlowLocked()
	s.notify()
	return s
}

var (
	// errNotCarried means that the call had no effect and is to be sent as a unary call.
	errNotCarried = errors.New("no session carried the call")
	errClosed     = status.Error(codes.Canceled, "the client is closed")
	errEnded      = status.Error(codes.Unavailable, "the session ended before the call started")
	// errManyWaits means that a call was not sent because unaryWaits calls are already waiting.
	// Otherwise the calls of a broken session would flood the server's proxy.
	errManyWaits = errors.New("too many calls are waiting without a session")
	// errNoOutcome is the error for a response of an unknown type, such as one from a newer server.
	errNoOutcome = status.Error(codes.Internal, "unknown response type")
)
