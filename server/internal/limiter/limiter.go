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

// Limiter rejects calls while the number in flight exceeds both alwaysOpen and the number
// completed in CrowdedTime. It decides on the headers alone, because an overloaded node must
// reject cheaply or it does nothing else. It never rejects calls that free capacity, or calls on a
// connection with less than an equal share in flight, so light callers do not pay for a flood.
//
// A batch counts as several calls. How long calls take does not count: a disk that halts
// for a moment makes all of them late, and is no reason to refuse any.
//
// A call that waits, for work or in line, is not under way: it costs nothing meanwhile,
// and there are other limits to those.
type Limiter struct {
	// kinds are the counted methods, by full name. It is read-only once Serve starts.
	kinds map[string]callKind
	// open are the calls under way, busy the connections that have any.
	open, busy atomic.Int64
	span       atomic.Pointer[span]
	refused    prometheus.Counter
	refusal    error
	limits     *saturation.Monitor

	mu sync.Mutex
	// coming are the calls that were let in and not yet seen to have a handler.
	coming []*ticket
}

// callKind says what happens to a method's calls where there are too many.
type callKind uint8

const (
	uncounted callKind = iota
	counted
	refusable
)

const (
	// MaxStreams is for one connection. A poll that is held open takes one, so
	// it allows many workers behind one connection.
	MaxStreams = 1024
	// CrowdedTime is about how long a call is under way at most.
	CrowdedTime = 100 * time.Millisecond
	// alwaysOpen is how many single calls may always be under way: as many as a connection can have.
	alwaysOpen = MaxStreams
	// A batch counts as one extra call per itemsPerCall items, up to a weight of heaviest. For larger
	// batches the log's queue is the tighter limit.
	itemsPerCall, heaviest = 6, 16
)

// span is a throughput measurement window of at least CrowdedTime.
type span struct {
	began    time.Time
	answered atomic.Int64
	// most is how many calls may be under way, alwaysOpen aside.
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

// kindOf says what happens to a method's calls. What operators need is not counted.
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

// Around returns the service with its calls leaving the limiter when they end.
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

// Enter lets a call in whose headers have come, or refuses it.
func (l *Limiter) Enter(ctx context.Context, call *tap.Info) (context.Context, error) {
	kind := l.kinds[call.FullMethodName]
	if kind == uncounted || ctx.Err() != nil { // what has ended already gets no handler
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
		default: // it waits for a handler: the next sweep goes on behind it
			l.coming = append(l.coming, t)
			return
		}
	}
}

// crowded says whether too many calls are under way, and the origin has its part of them.
func (l *Limiter) crowded(from *origin) bool {
	most := l.most(time.Now())
	return l.open.Load() >= most && from.open.Load()*max(l.busy.Load(), 1) >= most
}

// most is how many calls may be under way now.
func (l *Limiter) most(now time.Time) int64 {
	s := l.span.Load()
	if long := now.Sub(s.began); long >= CrowdedTime {
		next := &span{began: now, most: int64(float64(s.answered.Load()) * float64(CrowdedTime) / float64(long))}
		l.span.CompareAndSwap(s, next)
		s = l.span.Load()
	}
	return max(s.most, alwaysOpen)
}

// ticket is a call that was let in, and its context.
type ticket struct {
	context.Context
	limiter *Limiter
	from    *origin
	// weight is as how many calls it counts.
	weight int64
	// extra is the origin's for its method, or nil.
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

// Weigh says that a call is a batch of so many items. Headers don't tell, so the next one of
// its connection and method is taken to be as large.
func Weigh(ctx context.Context, items int) {
	if t, ok := ctx.Value(ticketKey{}).(*ticket); ok && t.extra != nil {
		t.extra.Store(int64(min(items/itemsPerCall, heaviest-1)))
	}
}

// Leave says that a call is over, or begins to wait. It may be said again.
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

// origin is the other side of a connection, with the calls that it has under way.
type origin struct {
	net.Addr
	open atomic.Int64
	// streams counts all of its open calls, also those that wait.
	streams atomic.Int32
	// extra is the last call's weight minus one, for each of batchMethods.
	extra [len(batchMethods)]atomic.Int64
}

var batchMethods = [...]string{
	admitv1.AdmissionService_BatchAcquire_FullMethodName, admitv1.AdmissionService_BatchRelease_FullMethodName,
	admitv1.DueWorkService_Schedule_FullMethodName, admitv1.EventService_Publish_FullMethodName,
}

// CountedListener has connections come from origins.
type CountedListener struct{ net.Listener }

func (l CountedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &countedConn{conn, &origin{Addr: conn.RemoteAddr()}}, nil
}

type countedConn struct {
	net.Conn
	from *origin
}

func (c *countedConn) RemoteAddr() net.Addr { return c.from }
