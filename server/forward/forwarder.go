package forward

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/credentials"
)

var (
	// ErrNotSent reports that the leader never started the call. Nothing was done.
	ErrNotSent = errors.New("the call was not forwarded")
	// ErrLost reports that the call was sent but got no response. It may have had effect.
	ErrLost = errors.New("no response to a forwarded call")
	// ErrBusy reports that too many forwarded calls are in flight. Nothing was done.
	ErrBusy = errors.New("too many forwarded calls in flight")
	// ErrTooLarge reports that a request exceeds MaxRequest. Nothing was done.
	ErrTooLarge = errors.New("the request is too large to be forwarded")
)

const (
	// MaxRequest limits a request's size in bytes. It leaves room for the other fields in a 4 MiB
	// message, the largest that a node accepts.
	MaxRequest = 4<<20 - 4<<10
	// maxResponse limits a message of responses. It can be generous because nodes trust each other; even a NextDue
	// response with a thousand claims uses a small part of it.
	maxResponse = 64 << 20

	// openWithin is the timeout for opening a stream to the leader. The calls queued for that stream
	// then fail with ErrNotSent.
	openWithin = 2 * time.Second
	// cutAfter is how long a former leader has to respond to the calls already sent to it.
	cutAfter = time.Second
	// cutSilentAfter replaces cutAfter if the former leader has already been silent for cutAfter: it is probably
	// frozen or unreachable, and callers should retry with the new leader.
	cutSilentAfter = 200 * time.Millisecond

	// pingEvery is the keepalive interval. It exceeds the minimum that a node enforces, with a margin
	// for pings that are delayed and so arrive close together.
	pingEvery  = 12 * time.Second
	pingWithin = 3 * time.Second
)

// Call is an API call to forward.
type Call struct {
	// Method is the full name of the method.
	Method string
	// Request is the request, encoded, at most MaxRequest bytes.
	Request []byte
	// Principal is the name of the original caller.
	Principal string
	// Tenant is whom the call counts against on this node. Renewals and releases have none, so they count apart.
	Tenant string
	// Traceparent is the call's W3C traceparent, or "".
	Traceparent string
	// Waits is set if the call may wait at the leader: a NextDue long poll, or a request that may be queued.
	Waits bool
}

// Forwarder sends calls to the leader. It is safe for concurrent use.
type Forwarder struct {
	creds   credentials.TransportCredentials
	at      net.Addr
	log     *slog.Logger
	metrics *Metrics
	running sync.WaitGroup

	mu     sync.Mutex
	closed bool
	leader string
	links  map[string]*link
	prune  *time.Timer
}

// New returns a forwarder that authenticates to leaders with creds, the node's own certificate. at
// is the address that the node serves on, which selects the source address of its connections.
func New(creds credentials.TransportCredentials, at net.Addr, log *slog.Logger, m *Metrics) *Forwarder {
	f := &Forwarder{creds: creds, at: at, log: log, metrics: m, links: make(map[string]*link)}
	f.prune = time.AfterFunc(time.Hour, f.cutOthers)
	f.prune.Stop()
	return f
}

// Do sends a call to the leader at addr, and blocks until it responds or ctx ends. Closing stop
// cancels the call at the leader, but Do still waits up to partingTime for the response.
//
// Errors: the leader's status, ErrNotSent, ErrBusy, ErrTooLarge, ErrLost, or ctx's error if the
// call had not been sent.
func (f *Forwarder) Do(ctx context.Context, addr string, c Call, stop <-chan struct{}) ([]byte, error) {
	l, err := f.link(addr)
	if err != nil {
		return nil, err
	}
	response, err := l.do(ctx, c, stop)
	f.metrics.count(err)
	return response, err
}

// Start is an asynchronous Do. It calls done once with the outcome; done must not block or call
// the forwarder. A non-zero deadline is sent to the leader but not enforced locally. abandon may
// be called once: it cancels the call like Do's stop, and done still receives the outcome.
func (f *Forwarder) Start(addr string, c Call, deadline time.Time, done func(response []byte, err error)) (abandon func()) {
	p := newPending(c)
	p.deadline = deadline
	p.done = func() {
		f.metrics.count(p.err)
		done(p.response, p.err)
	}
	l, err := f.link(addr)
	if err == nil {
		err = l.enter(p)
	}
	if err != nil {
		p.err = err
		p.done()
		return func() {}
	}
	return func() { l.part(p) }
}

// Connect opens a stream to the leader at addr in the background, unless one is open. It returns for how long such
// attempts have been failing, or 0 if the latest succeeded. Reaching a node other than leaderID counts as failing,
// and waiting for a leader that is too busy to respond does not.
func (f *Forwarder) Connect(addr, leaderID string) (failingFor time.Duration) {
	l, err := f.link(addr)
	if err != nil {
		return 0 // the forwarder is closed, or addr is invalid
	}
	l.notify()
	l.checkReached(leaderID)
	return l.failures.duration()
}

// Reaches reports whether a stream to addr opens within openWithin, and leads to the node nodeID. It uses a
// connection of its own, so that node need not be the leader.
func (f *Forwarder) Reaches(ctx context.Context, addr, nodeID string) bool {
	conn, err := dial(addr, f.at, f.creds)
	if err != nil {
		return false
	}
	defer conn.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	l := &link{conn: conn}
	_, err = l.open(ctx, cancel)
	reached := l.reached.Load()
	return err == nil && (reached == nil || *reached == nodeID)
}

// Lead records the leader's address, or "" if none is known. Links to other nodes are cut up to a
// second after the latest change, so calls already sent on them have that long to get their responses.
func (f *Forwarder) Lead(addr string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.leader != addr && !f.closed {
		f.leader = addr
		f.prune.Reset(f.graceLocked())
	}
}

// graceLocked returns how long former leaders have to respond.
func (f *Forwarder) graceLocked() time.Duration {
	for addr, l := range f.links {
		if addr != f.leader && l.silence() < cutAfter {
			return cutAfter
		}
	}
	return cutSilentAfter
}

// cutOthers closes the links to nodes other than the leader.
func (f *Forwarder) cutOthers() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for addr, l := range f.links {
		if addr != f.leader {
			l.cut()
			delete(f.links, addr)
		}
	}
}

// Close ends all calls, and waits for the forwarder's goroutines.
func (f *Forwarder) Close() {
	f.mu.Lock()
	f.closed = true
	f.prune.Stop()
	for _, l := range f.links {
		l.cut()
	}
	f.mu.Unlock()
	f.running.Wait()
}

// link returns the link to addr, and creates it if necessary.
func (f *Forwarder) link(addr string) (*link, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil, fmt.Errorf("%w: this node is stopping", ErrNotSent)
	}
	if l := f.links[addr]; l != nil {
		return l, nil
	}
	conn, err := dial(addr, f.at, f.creds)
	if err != nil {
		return nil, fmt.Errorf("%w: %v", ErrNotSent, err)
	}
	ctx, cut := context.WithCancel(context.Background())
	l := &link{
		room: newRoom(),
		addr: addr, conn: conn, log: f.log, metrics: f.metrics, ctx: ctx, cut: cut,
		wake: make(chan struct{}, 1), sent: make(map[uint64]*pending), heard: time.Now(),
	}
	f.links[addr] = l
	if addr != f.leader {
		f.prune.Reset(cutAfter)
	}
	f.running.Go(l.run)
	return l, nil
}
