package server

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	grpcprom "github.com/grpc-ecosystem/go-grpc-middleware/providers/prometheus"
	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/otel/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/rpc/hangup"
	"github.com/admitd/admit/internal/rpc/sockopt"
	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/internal/share"
	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/forward"
	"github.com/admitd/admit/server/internal/debuglog"
	"github.com/admitd/admit/server/internal/eventhub"
	"github.com/admitd/admit/server/internal/lanehistory"
	"github.com/admitd/admit/server/internal/limiter"
	"github.com/admitd/admit/server/internal/tracing"
)

// Limits and timeouts of the gRPC transport. They apply before a request reaches a handler.
const (
	maxReceiveBytes = 4 << 20
	maxHeaderBytes  = 16 << 10
	// readBufferBytes is held by each connection, however idle. gRPC's default of 32 KiB would double what one costs.
	readBufferBytes = 4 << 10
	// streamWorkers is the number of reused handler goroutines, which saves growing a new stack for
	// each call. Further calls, such as long polls, get a goroutine each.
	streamWorkers = 256
	// The HTTP/2 flow-control windows are fixed, or gRPC would ping on each incoming message to size them. A stream's
	// window is what gRPC buffers of a request that the node has not counted yet. It grows for a message that is being read.
	streamWindow      = largeRequestBytes
	connectionWindow  = maxReceiveBytes
	connectTimeout    = 10 * time.Second
	keepaliveInterval = time.Minute
	keepaliveTimeout  = 20 * time.Second
	// minPing is the shortest interval at which a client may send keepalive pings.
	minPing = 10 * time.Second
)

// errTooManyCalls is built once, so that rejecting a call is cheap.
var errTooManyCalls = statusError(&raftstore.OverloadedError{Queue: "calls", RetryAfter: limiter.CrowdedTime}, true)

// Server serves the API. Create one with New, call Serve, and shut it down with Stop. It cannot
// be restarted.
type Server struct {
	grpc        *grpc.Server
	health      *healthReporter
	drain       *drain
	router      *router
	past        *lanehistory.History
	events      *eventhub.Hub
	shares      *share.Cache
	connections hangup.Connections

	// For calls over HTTP.
	api          *dispatcher
	chains       *middleware
	httpCalls    *prometheus.CounterVec
	httpInFlight *inFlight
}

// Options are a Server's deployment settings.
type Options struct {
	// TLS configures TLS for the API. Nil means plaintext.
	TLS *tls.Config
	// Guard authenticates callers. Nil disables authentication.
	Guard Guard
	// Peers are the credentials, with this node's certificate, for forwarding calls to the leader's
	// API. Nil means single-node mode.
	Peers credentials.TransportCredentials
	// Addr is the address that the node serves on. It also selects the source address of
	// connections to the leader.
	Addr net.Addr
	// Traces provides the tracer for calls. Nil disables tracing.
	Traces trace.TracerProvider
	// LeaderWait is the longest that a call is held while the cluster elects a leader.
	// With 0, such calls fail at once.
	LeaderWait time.Duration
	// ElectionTimeout is the cluster's election timeout. If it is set, LeaderWait counts from when the leader's
	// silence could first have been noticed, and callers are disconnected if the node stays without a leader; see
	// evictor.
	ElectionTimeout time.Duration
	// Starting makes health checks fail until Server.Started is called.
	Starting bool
	// MemoryLimit is Go's memory limit in bytes, of which the calls that wait may take a part. 0 means no limit.
	MemoryLimit int64
	// VetPolicy sees each ApplyPolicy before it is logged. It may change the author, or return the status that refuses it.
	VetPolicy func(*admission.ApplyPolicy) error
}

// New returns a server for store, and registers its metrics with reg. It fails if they are
// already registered.
func New(store Store, opts Options, log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
	limits, err := saturation.Watch(log, reg, saturation.Streams, saturation.Calls, saturation.Waits, saturation.SessionCalls,
		saturation.ForwardedCalls, saturation.HeldCalls, saturation.Watchers, saturation.Backups)
	if err != nil {
		return nil, err
	}
	audit := &auditLog{handler: log.Handler()}
	drain, gate, overload := newDrain(), checkpoint{opts.Guard, audit}, limiter.New(errTooManyCalls, limits)
	calls := grpcprom.NewServerMetrics(grpcprom.WithServerHandlingTimeHistogram())
	traffic, workers := newTrafficCounter(store), newWorkerWatch(store)
	decisions, sessions := newMetrics(traffic), newSessionMetrics()
	forwards, overHTTP := forward.NewMetrics(), newHTTPCounter()
	past, envoy, shares := lanehistory.New(store), newEnvoyMetrics(), newShareMetrics()
	collectors := slices.Concat(decisions.collectors(), sessions.collectors(), forwards.Collectors(), overload.Collectors(),
		past.Collectors(), envoy.collectors(), shares.collectors(),
		[]prometheus.Collector{calls, overHTTP, newStateCollector(store), &budgetCollector{replica: store}, &usageCollector{replica: store},
			&oldestDueCollector{replica: store},
			memoryCollector{store}, consumerCollector{store}, workerCollector{workers, traffic}, newTrafficCollector(traffic)})
	if err := register(reg, collectors...); err != nil {
		return nil, err
	}
	debug := debuglog.New(log)
	store = debuggedStore{store, debug}
	traces := tracing.New(opts.Traces, tracing.Codes{Call: spanStatus, Hop: hopCode})
	if traces != nil {
		store = tracedStore{store}
	}
	router := &router{
		store: store, drain: drain, traces: traces, debug: debug, traffic: traffic, workers: workers.registry,
		holder: newHolder(opts.LeaderWait, drain.ctx.Done(), limits), limits: limits,
	}
	reads := reads{store, router}
	waits := waitLimit{limiter.NewWaits(opts.MemoryLimit/waitShare, largestWait), limits}
	chains := &middleware{waits: waits, log: log, calls: calls, drain: drain, router: router, traces: traces, authorizer: newAuthorizer(reads, audit)}
	g := grpc.NewServer(slices.Concat(transportLimits(), encryption(opts.TLS), chains.options(gate, overload),
		[]grpc.ServerOption{grpc.InTapHandle(overload.Enter)})...)
	api := newDispatcher(g, gate, overload, waits, log, traces)
	s := &Server{grpc: g, drain: drain, router: router, past: past, api: api, chains: chains, httpCalls: overHTTP, httpInFlight: newInFlight()}
	router.electionTimeout = opts.ElectionTimeout
	router.evictor = evictor{connections: &s.connections, holder: router.holder, log: log}
	admitv1.RegisterAdmissionServiceServer(api, &admissionService{store: store, metrics: decisions, drain: drain, workers: workers})
	admitv1.RegisterSessionServiceServer(api, &sessionService{
		store: store, router: router, metrics: decisions, counts: sessions, drain: drain, log: log, debug: debug, authorizer: chains.authorizer, waits: waits,
	})
	admitv1alpha1.RegisterShareServiceServer(api, &shareService{store: store, reads: reads, metrics: shares, traffic: traffic})
	admitv1.RegisterDueWorkServiceServer(api, newDueWorkService(store, reads, workers))
	s.events = eventhub.New(store)
	admitv1.RegisterEventServiceServer(api, &eventService{store: store, reads: reads, hub: s.events})
	admitv1.RegisterPolicyServiceServer(api, &policyService{store: store, reads: reads, log: log, vet: opts.VetPolicy})
	admitv1.RegisterStatusServiceServer(api, newStatusService(reads, past, debug, store.NodeID()))
	admitv1.RegisterUsageServiceServer(api, &usageService{longReads: newLongReads(reads), store: store, log: log})
	admitv1.RegisterClusterServiceServer(api, &clusterService{members: store, reads: reads, log: log})
	s.shares = share.New(loopback{api, chains.own()}, share.Options{
		MaxKeys: share.DefaultMaxKeys, Node: &admitv1.NodeShare{Id: share.NewNodeID(), Owned: 1, Total: 1}, Log: log,
	})
	ratelimitv3.RegisterRateLimitServiceServer(api, &envoyService{store: store, shares: s.shares, metrics: envoy, traffic: traffic, log: log})
	if opts.Peers != nil {
		router.forwarder = forward.New(opts.Peers, opts.Addr, log, forwards)
		router.link = leaderLink{store: store, forwarder: router.forwarder, grace: linkGraceTimeouts * max(opts.ElectionTimeout, time.Second)}
		forwardv1.RegisterForwardServiceServer(api, newForwardService(store, traffic, api, gate, drain, forwards))
	}
	s.health = newHealthReporter(store, &router.link, slices.AppendSeq([]string{envoyHealthName}, maps.Keys(g.GetServiceInfo())), opts.Starting)
	grpc_health_v1.RegisterHealthServer(g, identifiedHealth{s.health.server, store.ClusterID})
	reflection.Register(g)
	calls.InitializeMetrics(g)
	s.health.start()
	s.router.start(s.health.update)
	s.past.Start()
	s.events.Start(drain.ctx)
	traffic.start(drain.ctx)
	return s, nil
}

// transportLimits bounds what a caller can make the server do before a handler
// sees the request.
func transportLimits() []grpc.ServerOption {
	return []grpc.ServerOption{
		// Nothing may use the store once Stop has returned.
		grpc.WaitForHandlers(true),
		grpc.ForceServerCodecV2(newMarkingCodec()),
		grpc.MaxRecvMsgSize(maxReceiveBytes),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.ReadBufferSize(readBufferBytes),
		grpc.MaxConcurrentStreams(limiter.MaxStreams),
		grpc.StaticStreamWindowSize(streamWindow),
		grpc.StaticConnWindowSize(connectionWindow),
		grpc.NumStreamWorkers(streamWorkers),
		grpc.ConnectionTimeout(connectTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveInterval, Timeout: keepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing, PermitWithoutStream: true}),
	}
}

func encryption(cfg *tls.Config) []grpc.ServerOption {
	if cfg == nil {
		return nil
	}
	return []grpc.ServerOption{grpc.Creds(credentials.NewTLS(cfg))}
}

func register(reg prometheus.Registerer, collectors ...prometheus.Collector) error {
	for _, c := range collectors {
		if err := reg.Register(c); err != nil {
			return fmt.Errorf("register the server's metrics: %w", err)
		}
	}
	return nil
}

// Serve serves calls on l until Stop is called, and then returns nil, also if Stop was called
// first. It closes l.
func (s *Server) Serve(l net.Listener) error {
	l = sockopt.API().Listener(l)
	if err := s.grpc.Serve(limiter.CountedListener{Listener: s.connections.Of(l)}); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return fmt.Errorf("serve gRPC on %s: %w", l.Addr(), err)
	}
	return nil
}

// SetNotServing makes health checks report NOT_SERVING permanently, so that callers move to
// other nodes. Calls are still served.
func (s *Server) SetNotServing() { s.health.shutDown() }

// Stop rejects new calls, ends open polls and watches, and waits for the calls in flight. It
// cancels those that are still running when ctx ends, and returns once all handlers have. It is
// idempotent.
func (s *Server) Stop(ctx context.Context) {
	s.health.shutDown()
	s.drain.begin()
	s.connections.Silent()
	cut := context.AfterFunc(ctx, func() {
		s.connections.All()
		s.grpc.Stop()
	})
	s.grpc.GracefulStop()
	cut()
	s.httpInFlight.stop(ctx)
	s.shares.Close(ctx)
	s.router.close()
	s.router.debug.Close()
	s.router.traffic.close()
	s.past.Close()
	s.events.Close()
	s.health.close()
}
