// Package limiter protects a node from overload by limiting the calls in flight.
package limiter

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/admitd/admit/internal/saturation"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// Limiter rejects calls while too many are in flight. The limit is the number of calls that recently completed per
// CrowdedTime, but at least alwaysOpen. It decides on the headers alone, because an overloaded node must reject
// cheaply or it does nothing else. It never rejects renewals or releases. Nor does it reject calls on a connection
// that has less than an equal share of the limit in flight, so light callers do not pay for another's flood.
//
// A batch counts as several calls. Latency is not a criterion: a brief disk stall makes every call
// slow, and is no reason to reject any.
//
// A long poll or a queued Acquire does not count as in flight. It costs nothing while it waits,
// and other limits apply to it.
type Limiter struct {
	// kinds are the counted methods, by full name. It is read-only once Serve starts.
	kinds map[string]callKind
	// open is the total weight of the calls in flight. busy counts the connections that have any.
	open, busy atomic.Int64
	span       atomic.Pointer[span]
	refused    prometheus.Counter
	refusal    error
	limits     *saturation.Monitor

	mu sync.Mutex
	// coming holds the admitted calls whose handler may not have started yet. See sweep.
	coming []*ticket
}

// callKind says whether a method's calls are counted, and whether they may be rejected in
// overload.
type callKind uint8

const (
	uncounted callKind = iota
	counted
	refusable
)

const (
	// MaxStreams limits the concurrent streams of one connection. Each long poll uses one, so it is
	// high enough for many workers to share a connection.
	MaxStreams = 1024
	// CrowdedTime is the target latency in overload: the limiter allows as many calls in flight as
	// complete in this time.
	CrowdedTime = 100 * time.Millisecond
	// alwaysOpen is the number of calls in flight that is always allowed: one connection's maximum.
	alwaysOpen = MaxStreams
	// A batch counts as one extra call per itemsPerCall items, up to a weight of heaviest. Larger batches need no
	// more weight, because the queue of the Raft log limits them first.
	itemsPerCall, heaviest = 6, 16
)

// span is a throughput measurement window of at least CrowdedTime.
type span struct {
	began    time.Time
	answered atomic.Int64
	// most is the limit on calls in flight, derived from the previous window. Limiter.most raises it
	// to alwaysOpen.
	most int64
}

// New returns a limiter that rejects calls with refusal.
func New(refusal error, limits *saturation.Monitor) *Limiter {
	l := &Limiter{
		kinds: make(map[string]callKind),
		refused: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "admit_calls_refused_total", Help: "Calls rejected because too many were in flight.",
		}),
		refusal: refusal, limits: limits,
	}
	l.span.Store(&span{began: time.Now()})
	return l
}

func (l *Limiter) Collectors() []prometheus.Collector {
	return []prometheus.Collector{l.refused, prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "admit_calls_open", Help: "Calls in flight, excluding long polls and queued requests. A batch counts as several calls.",
	}, func() float64 {
		l.sweep()
		return float64(l.open.Load())
	})}
}

// kindOf classifies a method. DebugPool and the services not listed here, such as the policy and cluster services,
// are not counted, because operators need them in an overload.
func kindOf(service, method string) callKind {
	switch service {
	case admitv1.AdmissionService_ServiceDesc.ServiceName:
		switch method {
		case "Renew", "Release", "BatchRelease":
			return counted
		}
		return refusable
	case admitv1.StatusService_ServiceDesc.ServiceName:
		if method == "DebugPool" {
			return uncounted
		}
		return refusable
	case admitv1.DueWorkService_ServiceDesc.ServiceName, admitv1alpha1.ShareService_ServiceDesc.ServiceName,
		admitv1.EventService_ServiceDesc.ServiceName, admitv1.UsageService_ServiceDesc.ServiceName, ratelimitv3.RateLimitService_ServiceDesc.ServiceName:
		return refusable
	}
	return uncounted
}

// Around registers a service's methods with the limiter. It returns a copy of desc whose handlers
// release their call from the limiter when they return.
func (l *Limiter) Around(desc *grpc.ServiceDesc) *grpc.ServiceDesc {
	out := *desc
	out.Methods = slices.Clone(desc.Methods)
	for i := range out.Methods {
		m := &out.Methods[i]
		kind, handler := kindOf(desc.ServiceName, m.MethodName), m.Handler
		if kind == uncounted {
			continue
		}
		l.kinds["/"+desc.ServiceName+"/"+m.MethodName] = kind
		m.Handler = func(srv any, ctx context.Context, dec func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
			t, ok := ctx.Value(ticketKey{}).(*ticket)
			if !ok {
				return handler(srv, ctx, dec, around)
			}
			t.handled.Store(true)
			defer t.leave()
			return handler(srv, ctx, dec, around)
		}
	}
	return &out
}

// Enter admits or rejects a call as soon as its headers arrive. The gRPC server calls it through grpc.InTapHandle.
func (l *Limiter) Enter(ctx context.Context, call *tap.Info) (context.Context, error) {
	kind := l.kinds[call.FullMethodName]
	if kind == uncounted || ctx.Err() != nil { // gRPC runs no handler for a call that has ended
		return ctx, nil
	}
	p, _ := peer.FromContext(ctx)
	from, ok := p.Addr.(*origin)
	if !ok {
		return ctx, nil
	}
	l.sweep()
	if kind == refusable && l.crowded(from) {
		l.limits.Reached(saturation.Calls)
		l.refused.Inc()
		return nil, l.refusal
	}
	t := &ticket{Context: ctx, limiter: l, from: from, weight: 1}
	if i := slices.Index(batchMethods[:], call.FullMethodName); i >= 0 {
		t.extra = &from.extra[i]
		t.weight += t.extra.Load()
	}
	l.open.Add(t.weight)
	if from.open.Add(t.weight) == t.weight {
		l.busy.Add(1)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.coming = append(l.coming, t)
	return t, nil
}

// sweep releases the calls that gRPC ended without running a handler. gRPC does not report those,
// and watching each call's context would cost more than the rest of the limiter.
func (l *Limiter) sweep() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.coming) > 0 {
		t := l.coming[0]
		l.coming[0], l.coming = nil, l.coming[1:]
		switch {
		case t.handled.Load():
		case t.Err() != nil:
			t.leave()
		default: // its handler has not started; the next sweep continues after it
			l.coming = append(l.coming, t)
			return
		}
	}
}

// crowded reports whether too many calls are in flight, and the connection from has at least an
// equal share of the limit.
func (l *Limiter) crowded(from *origin) bool {
	most := l.most(time.Now())
	return l.open.Load() >= most && from.open.Load()*max(l.busy.Load(), 1) >= most
}

// most returns the current limit on calls in flight, and starts a new measurement window if one is
// due.
func (l *Limiter) most(now time.Time) int64 {
	s := l.span.Load()
	if long := now.Sub(s.began); long >= CrowdedTime {
		next := &span{began: now, most: int64(float64(s.answered.Load()) * float64(CrowdedTime) / float64(long))}
		l.span.CompareAndSwap(s, next)
		s = l.span.Load()
	}
	return max(s.most, alwaysOpen)
}

// ticket is the context of an admitted call.
type ticket struct {
	context.Context
	limiter *Limiter
	from    *origin
	// weight is the number of calls that this one counts as.
	weight int64
	// extra points to the origin.extra element for a batch method, or is nil.
	extra         *atomic.Int64
	handled, left atomic.Bool
}

type ticketKey struct{}

func (t *ticket) Value(key any) any {
	if key == (ticketKey{}) {
		return t
	}
	return t.Context.Value(key)
}

// Weigh records the size of a batch call. Headers do not reveal the size, so the next call of that
// method on the same connection is assumed to be as large.
func Weigh(ctx context.Context, items int) {
	if t, ok := ctx.Value(ticketKey{}).(*ticket); ok && t.extra != nil {
		t.extra.Store(int64(min(items/itemsPerCall, heaviest-1)))
	}
}

// Leave stops counting a call as in flight, because it has ended or is about to wait. It is
// idempotent.
func Leave(ctx context.Context) {
	if t, ok := ctx.Value(ticketKey{}).(*ticket); ok {
		t.leave()
	}
}

func (t *ticket) leave() {
	if t.left.Swap(true) {
		return
	}
	t.limiter.open.Add(-t.weight)
	t.limiter.span.Load().answered.Add(t.weight)
	if t.from.open.Add(-t.weight) == 0 {
		t.limiter.busy.Add(-1)
	}
}

// origin is a connection's remote address, with the counters of its calls in flight.
type origin struct {
	net.Addr
	local net.Addr
	open  atomic.Int64
	// streams counts all of its open calls, also those that wait.
	streams atomic.Int32
	// extra has, for each of batchMethods, the weight minus one that the next call is assumed to have. See Weigh.
	extra [len(batchMethods)]atomic.Int64
}

var batchMethods = [...]string{
	admitv1.AdmissionService_BatchAcquire_FullMethodName, admitv1.AdmissionService_BatchRelease_FullMethodName,
	admitv1.DueWorkService_Schedule_FullMethodName, admitv1.EventService_Publish_FullMethodName,
}

// CountedListener gives each connection an *origin as its RemoteAddr, through which the Limiter
// counts calls by connection.
type CountedListener struct{ net.Listener }

func (l CountedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	from := &origin{Addr: conn.RemoteAddr(), local: conn.LocalAddr()}
	saturation.MarkIdle(from.local, from)
	return &countedConn{conn, from}, nil
}

type countedConn struct {
	net.Conn
	from *origin
}

func (c *countedConn) RemoteAddr() net.Addr { return c.from }
