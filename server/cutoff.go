package server

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/admitd/admit/internal/rpc/hangup"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// cutOffAfter is how long this node must be without a leader before the evictor closes connections. It is just
	// over the longest time that a call waits for a leader (see holder), so that such calls get their error first.
	cutOffAfter    = 2200 * time.Millisecond
	cutOffInterval = 200 * time.Millisecond
	// minConnectionAge spares new connections from eviction. That limits how often callers reconnect
	// while no node has a leader.
	minConnectionAge = time.Second
)

// evictor closes the connections of callers that need a leader while this node cannot reach one. A load balancer
// routes only new connections, so a caller that knows just the balancer's address would otherwise stay on this
// node. A connection that is used only for health checks and operators' methods (see isOperatorMethod) stays open.
type evictor struct {
	connections *hangup.Connections
	holder      *holder
	log         *slog.Logger
}

// run evicts callers until ctx ends.
func (e *evictor) run(ctx context.Context) {
	tick := time.NewTicker(cutOffInterval)
	defer tick.Stop()
	for logged := false; ; {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
		if e.holder.outageAge() < cutOffAfter {
			logged = false
		} else if e.connections.CloseMarked(time.Now().Add(-minConnectionAge)) > 0 && !logged {
			logged = true
			e.log.Warn("this node cannot reach a leader; closing callers' connections so that they try another node")
		}
	}
}

// noteFailure marks the connection of a call that found no leader, so that run closes it if the outage lasts.
// Forwarded calls and operators' methods are exempt.
func (e *evictor) noteFailure(ctx context.Context, method string, err error) {
	if foundNoLeader(err) && !forwarded(ctx) && !isOperatorMethod(method) {
		e.mark(ctx)
	}
}

// stream is an interceptor that marks the connections of sessions and event watches for closing in an outage.
// Those streams can stay open without ever failing, so noteFailure would miss them.
func (e *evictor) stream(srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if info.FullMethod == admitv1.SessionService_Session_FullMethodName || info.FullMethod == admitv1.EventService_WatchEvents_FullMethodName {
		e.mark(stream.Context())
	}
	return handler(srv, stream)
}

func (e *evictor) mark(ctx context.Context) {
	if from, ok := peer.FromContext(ctx); ok && from.Addr != nil {
		e.connections.Mark(from.Addr)
	}
}

func isOperatorMethod(method string) bool {
	switch service, _, _ := strings.Cut(strings.TrimPrefix(method, "/"), "/"); service {
	case admitv1.ClusterService_ServiceDesc.ServiceName, admitv1.StatusService_ServiceDesc.ServiceName, admitv1.PolicyService_ServiceDesc.ServiceName:
		return true
	}
	return false
}
