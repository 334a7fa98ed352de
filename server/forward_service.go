package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/forward"
	"github.com/admitd/admit/server/internal/limiter"
	"github.com/admitd/admit/server/internal/tracing"
)

// forwardService handles the calls that followers forward to the leader. It passes each to the
// API's handler, as if it had arrived directly.
type forwardService struct {
	forwardv1.UnsafeForwardServiceServer
	*forward.Receiver
	replica Replica
	traffic *trafficCounter
}

func newForwardService(store Store, traffic *trafficCounter, api *dispatcher, gate checkpoint, drain *drain, m *forward.Metrics) *forwardService {
	return &forwardService{replica: store, traffic: traffic, Receiver: &forward.Receiver{
		NodeID:     store.NodeID(),
		Admit:      gate.admitNode,
		Answer:     api.answer,
		Overloaded: statusError(&raftstore.OverloadedError{Queue: forwardQueue, RetryAfter: retryLater}, true),
		Stopping:   drain.ctx.Done(),
		Metrics:    m,
	}}
}

// forwardQueue names the forwarded calls in errors.
const forwardQueue = "forwarded calls"

// errNoNode reports that a cluster-internal method was called by something other than a node.
var errNoNode = errors.New("only cluster nodes may call this method")

// admitNode accepts only cluster nodes. Without a guard it accepts everyone: a forwarded call can
// do no more than a direct one.
func (c checkpoint) admitNode(ctx context.Context) error {
	if c.guard != nil && !identityOf(ctx).Node {
		return errNoNode
	}
	return nil
}

func (s *forwardService) ReadPoint(ctx context.Context, _ *forwardv1.ReadPointRequest) (*forwardv1.ReadPointResponse, error) {
	if !forwarded(ctx) {
		return nil, errNoNode
	}
	p, err := s.replica.ReadPoint(ctx)
	if err != nil {
		return nil, err
	}
	return &forwardv1.ReadPointResponse{
		LogIndex: p.Index, ClusterTime: durationpb.New(time.Duration(p.T)), Wall: int64(p.W),
	}, nil
}

// readPoint asks the leader for its log position, which this node must reach before it serves a read. The call
// changes nothing, so a lost response is reported as NotLeaderError, which is safe to retry, and not as an unknown
// outcome.
func (r *router) readPoint(ctx context.Context, leader *raftstore.NotLeaderError) (p raftstore.ReadPoint, err error) {
	answer, err := r.forward(ctx, leader, forwardv1.ForwardService_ReadPoint_FullMethodName, &forwardv1.ReadPointRequest{}, nil)
	switch {
	case errors.Is(err, forward.ErrLost) && ctx.Err() != nil:
		return p, ctx.Err()
	case errors.Is(err, forward.ErrLost):
		return p, fmt.Errorf("%w: %v", leader, err)
	case err != nil:
		return p, err
	}
	var resp forwardv1.ReadPointResponse
	if err := proto.Unmarshal(answer, &resp); err != nil {
		return p, fmt.Errorf("decode the leader's read point: %w", err)
	}
	p = raftstore.ReadPoint{
		Index: resp.GetLogIndex(), T: admission.Instant(resp.GetClusterTime().AsDuration()), W: admission.Wall(resp.GetWall()),
	}
	return p, nil
}

// dispatcher finds the handlers of forwarded calls. Services register with it as with a gRPC
// server, and it registers them with the real server too.
type dispatcher struct {
	server  *grpc.Server
	gate    checkpoint
	limiter *limiter.Limiter
	waits   waitLimit
	// around is the interceptor chain for forwarded calls.
	around  grpc.UnaryServerInterceptor
	traces  *tracing.Tracer
	codec   encoding.CodecV2
	methods map[string]boundMethod
}

type boundMethod struct {
	service any
	grpc.MethodDesc
}

func newDispatcher(g *grpc.Server, gate checkpoint, limiter *limiter.Limiter, waits waitLimit, log *slog.Logger, traces *tracing.Tracer) *dispatcher {
	return &dispatcher{
		server: g, gate: gate, limiter: limiter, waits: waits, around: forwardedChain(log, traces, waits), traces: traces, codec: newMarkingCodec(), methods: make(map[string]boundMethod),
	}
}

// RegisterService implements grpc.ServiceRegistrar.
func (d *dispatcher) RegisterService(desc *grpc.ServiceDesc, service any) {
	guarded := *desc
	guarded.Methods = slices.Clone(desc.Methods)
	for i, m := range desc.Methods {
		name := "/" + desc.ServiceName + "/" + m.MethodName
		d.methods[name] = boundMethod{service, m}
		if uploadMethods[name] {
			m.Handler = d.countUploads(m.Handler)
		}
		guarded.Methods[i].Handler = d.gate.beforeDecoding(m.Handler)
	}
	d.server.RegisterService(d.limiter.Around(&guarded), service)
}

type forwardedKey struct{}

// forwarded reports whether another node forwarded this call. Such a call is never forwarded
// again.
func forwarded(ctx context.Context) bool { return ctx.Value(forwardedKey{}) != nil }

// answer runs the handler of a forwarded call, and returns its encoded response.
func (d *dispatcher) answer(ctx context.Context, c forward.Call) ([]byte, error) {
	m, ok := d.methods[c.Method]
	if !ok {
		return nil, statusError(errNoMethod, true)
	}
	ctx = context.WithValue(ctx, forwardedKey{}, true)
	// Use the original caller's identity, so that it does not gain the forwarding node's rights.
	ctx = context.WithValue(ctx, identityKey{}, Identity{Name: c.Principal})
	ctx = d.traces.WithParent(ctx, c.Traceparent)
	decode := func(v any) error { return d.codec.Unmarshal(mem.BufferSlice{mem.SliceBuffer(c.Request)}, v) }
	resp, err := m.Handler(m.service, ctx, decode, d.around)
	if err != nil {
		return nil, err
	}
	data, err := proto.Marshal(resp.(proto.Message))
	if err != nil {
		return nil, statusError(fmt.Errorf("encode the response: %w", err), false)
	}
	return data, nil
}

// errNoMethod means that a newer node forwarded a method that this node lacks.
var errNoMethod = errors.New("the leader does not support this method; upgrade the leader")
