package sidecar

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/grpc-ecosystem/go-grpc-middleware/v2/interceptors"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/reflection"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/failover"
	"github.com/admitd/admit/internal/rpc/codec"
	"github.com/admitd/admit/internal/rpc/hangup"
	"github.com/admitd/admit/internal/saturation"
	"github.com/admitd/admit/internal/share"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// These transport limits match those of a node.
const (
	maxReceiveBytes = 4 << 20
	streamWindow    = 128 << 10
	maxHeaderBytes  = 16 << 10
	// maxStreams limits the concurrent streams of one connection.
	maxStreams = 1024
	// streamWorkers is the number of goroutines that gRPC reuses for calls, which saves growing a
	// new stack for each.
	streamWorkers     = 256
	connectTimeout    = 10 * time.Second
	keepaliveInterval = time.Minute
	keepaliveTimeout  = 20 * time.Second
	minPing           = 10 * time.Second
)

// Options configure how a sidecar manages permits and leased tokens.
type Options struct {
	// Grace is how long after a worker disconnects its permits are released.
	Grace time.Duration
	// MaxLifetime is how long the sidecar keeps renewing a permit. 0 means no limit.
	MaxLifetime time.Duration
	// RecoveryTimeout is how long permits from before a restart are renewed without a
	// call from their worker. 0 disables recovery.
	RecoveryTimeout time.Duration
	// MaxPermits is the number of tracked permits at which requests for more are refused.
	MaxPermits int
	// MaxShares limits the keys (see share.Key) that the sidecar leases tokens for. 0 disables
	// leasing.
	MaxShares int
	// Node, NodeOwned and NodeTotal are the sidecar's NodeShare: its name and its fraction of the
	// fleet, for leasing tokens. An empty name is generated, and 0 means 1.
	Node                 string
	NodeOwned, NodeTotal int64
}

// node returns the identity under which the sidecar leases tokens.
func (o Options) node() *admitv1.NodeShare {
	return &admitv1.NodeShare{Id: cmp.Or(o.Node, share.NewNodeID()), Owned: max(o.NodeOwned, 1), Total: max(o.NodeTotal, 1)}
}

// Server is a sidecar's gRPC server. Create it with New, call Serve and then Stop. It cannot be
// reused.
type Server struct {
	grpc    *grpc.Server
	gate    *gate
	table   *table
	keeper  *keeper
	shares  *share.Cache
	envoy   *envoyService
	health  *healthReporter
	limits  *saturation.Monitor
	reloads reload.Status
	open    hangup.Connections
}

// New returns a sidecar that calls the cluster through up, and registers its metrics with reg. up
// should use a session, and the caller must close it after Stop.
func New(up *client.Client, opts Options, log *slog.Logger, reg prometheus.Registerer) (*Server, error) {
	monitor, err := saturation.Watch(log, reg, saturation.Connections, saturation.HTTPConnections, saturation.Streams, saturation.Calls,
		saturation.Waits, saturation.SessionCalls, saturation.Permits, saturation.Shares, saturation.EnvoyDomains)
	if err != nil {
		return nil, err
	}
	m := newMetrics(monitor)
	s := &Server{table: newTable(opts, m), limits: monitor}
	err = reg.Register(&s.reloads)
	if err != nil {
		return nil, err
	}
	s.gate = newGate(m, s.table.deferReleases)
	s.keeper = newKeeper(up, s.table, m, log)
	workers := &connections{table: s.table}
	s.grpc = grpc.NewServer(
		grpc.WaitForHandlers(true), // nothing may use the table once Stop has returned
		grpc.ForceServerCodecV2(codec.ForServer()),
		grpc.MaxRecvMsgSize(maxReceiveBytes),
		grpc.StaticStreamWindowSize(streamWindow), grpc.StaticConnWindowSize(maxReceiveBytes),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.NumStreamWorkers(streamWorkers),
		grpc.ConnectionTimeout(connectTimeout),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: keepaliveInterval, Timeout: keepaliveTimeout}),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: minPing, PermitWithoutStream: true}),
		grpc.StatsHandler(workers),
		grpc.UnaryInterceptor(s.gate.unary),
		grpc.ChainStreamInterceptor(interceptors.StreamServerInterceptor(m), s.gate.stream),
	)
	calls := &upstream{client: up, gate: s.gate, retries: m.retries}
	s.health = newHealthReporter(up, m)
	s.shares = share.New(up.Conn(), share.Options{
		MaxKeys: opts.MaxShares, Node: opts.node(), Serving: s.health.deciding, Life: &failover.Of(up).Outage.Life,
		Stopping: s.gate.closing, Observer: shareObserver{m}, Log: log,
	})
	answers := &admission{up: calls, table: s.table, shares: s.shares}
	s.envoy = newEnvoyService(up, s.shares, opts.MaxShares > 0, log, monitor)
	ratelimitv3.RegisterRateLimitServiceServer(s.grpc, s.envoy)
	admitv1.RegisterAdmissionServiceServer(s.grpc, answers)
	admitv1.RegisterSessionServiceServer(s.grpc, &sessions{gate: s.gate, admission: answers})
	for _, desc := range []*grpc.ServiceDesc{
		&admitv1.DueWorkService_ServiceDesc, &admitv1.StatusService_ServiceDesc, &admitv1.EventService_ServiceDesc, &admitv1.UsageService_ServiceDesc,
	} {
		passed, err := calls.pass(desc)
		if err != nil {
			return nil, err
		}
		s.grpc.RegisterService(passed, nil)
	}
	s.health.addServices(s.grpc.GetServiceInfo())
	grpc_health_v1.RegisterHealthServer(s.grpc, s.health.server)
	reflection.Register(s.grpc)
	if err := m.register(reg, &limits{gate: s.gate, table: s.table, connections: workers, shares: s.shares}); err != nil {
		s.shares.Close(context.Background())
		return nil, err
	}
	s.keeper.start()
	s.health.start()
	return s, nil
}

// Serve answers calls on l until Stop, and then returns nil. It closes l.
func (s *Server) Serve(l net.Listener) error {
	l = s.limits.Listener(l, saturation.Connections, maxConnections)
	if err := s.grpc.Serve(s.open.Of(l)); err != nil && !errors.Is(err, grpc.ErrServerStopped) { // Stop was called before Serve
		return fmt.Errorf("serve gRPC on %s: %w", l.Addr(), err)
	}
	return nil
}

// Serving reports whether the cluster was last seen available and the sidecar is not stopping.
func (s *Server) Serving() bool { return s.health.isServing() }

// Stop refuses new calls, cancels waiting ones, and lets the others finish. It releases
// unspent leased tokens and the permits of workers that had already disconnected; other
// workers keep theirs. When ctx ends, remaining calls are aborted. Workers' unanswered releases
// stay in the journal, and anything else unreleased is left to expire. Stop waits for all handlers
// and background loops.
func (s *Server) Stop(ctx context.Context) {
	s.health.shutDown()
	s.table.freeze()
	s.gate.close()
	s.open.Silent()
	inTime := context.AfterFunc(ctx, func() {
		s.open.All() // first, so that every aborted call fails in the same way for its worker
		s.gate.cut()
		s.grpc.Stop()
	})
	s.grpc.GracefulStop()
	inTime()
	s.keeper.close(ctx)
	s.envoy.close()
	s.shares.Close(ctx)
	s.health.close()
}
