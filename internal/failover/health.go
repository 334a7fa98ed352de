package failover

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/balancer"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// While a call is open, a frozen or cut-off leader is noticed within probeInterval + probeTimeout, which is less than
// two of the default election timeouts.
const (
	// slowCall is how long a call is open before its node is checked.
	slowCall      = 500 * time.Millisecond
	probeInterval = time.Second
	probeTimeout  = 700 * time.Millisecond
)

// AttemptTimeout is an attempt's timeout beyond the call's wait. If a leader is silent for longer, it has probably been
// replaced, and another node knows the new one.
const AttemptTimeout = 3 * time.Second

// ErrNodeDown is the error of an attempt that was ended because its node had failed.
var ErrNodeDown = status.Error(codes.Unavailable, "the node does not respond or has no leader")

// pinnedKey is the context key of a call's pin.
type pinnedKey struct{}

// pin restricts a call to one address. With await, the call waits for that node's connection instead of failing.
type pin struct {
	addr  string
	await bool
}

// Pin returns a context whose call goes to addr, and waits for that node's connection.
func Pin(ctx context.Context, addr string) context.Context {
	return context.WithValue(ctx, pinnedKey{}, pin{addr: addr, await: true})
}

func (p pin) pick(ready map[string]balancer.SubConn) (balancer.PickResult, error) {
	switch {
	case ready[p.addr] != nil:
		return balancer.PickResult{SubConn: ready[p.addr]}, nil
	case p.await:
		return balancer.PickResult{}, balancer.ErrNoSubConnAvailable
	}
	return balancer.PickResult{}, ErrNodeDown
}

// HealthChecker distinguishes a call that is slow because it is queued from one whose node has failed. It checks a
// node when a call to it is slow or has timed out (see also suspect), and all calls share one check.
type HealthChecker struct {
	nodes *Nodes
	stub  healthv1.HealthClient
	ctx   context.Context // ends when the client is closed

	reconnector *reconnector
	suspecting  atomic.Bool

	mu     sync.Mutex
	probes map[string]*probe // the latest for each address
}

// NewHealthChecker returns a checker of the nodes behind conn, which works until ctx ends. It tests a frozen node's
// address with connections of its own, made with dial, and calls reconnect if the client's must be replaced.
func NewHealthChecker(ctx context.Context, nodes *Nodes, conn grpc.ClientConnInterface, dial []grpc.DialOption, reconnect func()) *HealthChecker {
	return &HealthChecker{
		nodes: nodes, stub: healthv1.NewHealthClient(conn), ctx: ctx, reconnector: newReconnector(dial, reconnect), probes: map[string]*probe{},
	}
}

// Connections returns a context that ends when the current connections are replaced.
func (h *HealthChecker) Connections() context.Context { return h.reconnector.connections.Load() }

// Attempt makes a call once, without a timeout, and ends it with ErrNodeDown if its node fails while another one is
// serving. A nil checker only makes the call.
func (h *HealthChecker) Attempt(ctx context.Context, send func(ctx context.Context) error) error {
	if h == nil {
		return send(ctx)
	}
	attempt, stop := h.Watch(ctx, time.Now(), h.Connections())
	err := send(attempt)
	if status.Code(err) == codes.Canceled && Abandoned(attempt) {
		err = ErrNodeDown
	}
	stop()
	if err != nil && ctx.Err() != nil {
		h.suspect()
	}
	return err
}

// probe is one health check. serving and down are set when done is closed. A node that responds with an error other
// than UNAVAILABLE or DEADLINE_EXCEEDED, for example because it is overloaded, is neither.
type probe struct {
	expires       time.Time
	done          chan struct{}
	serving, down bool
}

// Watch returns a context for one attempt of a call. Once the call is slow, it ends with ErrNodeDown if the call's
// node fails while another one is serving, or if its connections are replaced. The caller must call stop.
func (h *HealthChecker) Watch(ctx context.Context, sentAt time.Time, connections context.Context) (attempt context.Context, stop func()) {
	node := new(PickedNode)
	attempt, cancel := context.WithCancelCause(node.Attach(ctx))
	timer := time.AfterFunc(slowCall-time.Since(sentAt), func() {
		defer context.AfterFunc(connections, func() { cancel(ErrNodeDown) })()
		if h.awaitFailure(attempt, node) {
			cancel(ErrNodeDown)
		}
	})
	return attempt, func() {
		if addr := node.Load(); timer.Stop() && addr != nil && Expired(ctx) {
			h.check(*addr) // the call timed out before it could count as slow
		}
		cancel(nil)
	}
}

// suspect health-checks the current node for a while after a caller has cancelled a call to it. Envoy cancels its
// calls to a sidecar before they count as slow (see slowCall), so a failed node would otherwise not be checked.
func (h *HealthChecker) suspect() {
	if h.suspecting.Swap(true) {
		return
	}
	go func() {
		defer h.suspecting.Store(false)
		ctx, cancel := context.WithTimeout(h.ctx, AttemptTimeout)
		defer cancel()
		h.awaitFailure(ctx, new(PickedNode))
	}()
}

// Expired reports whether a deadline has passed. gRPC can notice that before the context's timer fires.
func Expired(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return (ok && !time.Now().Before(deadline)) || errors.Is(ctx.Err(), context.DeadlineExceeded)
}

// Abandoned reports whether a HealthChecker has ended the attempt.
func Abandoned(attempt context.Context) bool { return errors.Is(context.Cause(attempt), ErrNodeDown) }

// awaitFailure reports true once the node is down and calls go to another, or false when ctx ends.
func (h *HealthChecker) awaitFailure(ctx context.Context, node *PickedNode) bool {
	for next := time.Now(); elapses(ctx, time.Until(next)); {
		addr := h.nodes.Next()
		if picked := node.Load(); picked != nil {
			addr = *picked
		}
		others := slices.DeleteFunc(h.nodes.connected(), func(a string) bool { return a == addr })
		next = time.Now().Add(probeInterval)
		if addr == "" {
			continue
		}
		own := h.check(addr)
		next = own.expires
		if !own.wait(ctx).down {
			continue
		}
		for _, other := range others {
			if h.check(other).wait(ctx).serving {
				h.nodes.moveTo(addr, other)
				return true
			}
		}
	}
	return false
}

// check returns the node's current probe, and starts one if there is none.
func (h *HealthChecker) check(addr string) *probe {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	for a, p := range h.probes {
		if !now.Before(p.expires) {
			delete(h.probes, a)
		}
	}
	if p := h.probes[addr]; p != nil {
		return p
	}
	p := &probe{expires: now.Add(probeInterval), done: make(chan struct{})}
	h.probes[addr] = p
	go func() {
		var err error
		p.serving, err = checkHealth(h.ctx, h.stub, addr)
		code := status.Code(err)
		p.down = (err == nil && !p.serving) || code == codes.DeadlineExceeded || code == codes.Unavailable
		close(p.done)
		if code == codes.DeadlineExceeded {
			h.reconnector.replaceIfFrozen(h.ctx, addr, h.stub)
		}
	}()
	return p
}

func checkHealth(ctx context.Context, stub healthv1.HealthClient, addr string) (serving bool, err error) {
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, pinnedKey{}, pin{addr: addr}), probeTimeout)
	defer cancel()
	resp, err := stub.Check(ctx, &healthv1.HealthCheckRequest{})
	return resp.GetStatus() == healthv1.HealthCheckResponse_SERVING, err
}

// wait returns the finished probe, or an empty one if ctx ends first.
func (p *probe) wait(ctx context.Context) *probe {
	select {
	case <-p.done:
		return p
	case <-ctx.Done():
		return &probe{}
	}
}

// elapses waits for d, and reports false if ctx ends first.
func elapses(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
