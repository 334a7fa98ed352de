package server

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/rpc/longwait"
	"github.com/admitd/admit/internal/saturation"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/forward"
	"github.com/admitd/admit/server/internal/debuglog"
	"github.com/admitd/admit/server/internal/tracing"
	"github.com/admitd/admit/server/internal/workers"
)

// leaderTrailer carries the leader's address on forwarded responses, so that the client can
// call the leader directly and save a hop.
const leaderTrailer = "admit-leader"

// router forwards calls to the leader. Each call is tried locally first: an invalid one fails there, and a
// follower refuses one that needs the leader, without effect. That one is then forwarded at most one hop: if the
// receiver is not the leader either, it refuses the call.
type router struct {
	store   Store
	drain   *drain
	traces  *tracing.Tracer
	debug   *debuglog.Logger
	holder  *holder
	limits  *saturation.Monitor
	evictor evictor
	traffic *trafficCounter
	workers *workers.Registry
	// electionTimeout is 0 if it is not known.
	electionTimeout time.Duration
	// forwarder is nil in single-node mode.
	forwarder *forward.Forwarder
	link      leaderLink
	following sync.WaitGroup
}

// follow passes leader changes on to the forwarder and the holder, and to what only a leader keeps: traffic
// counts, the worker registry and decision logging. It returns when the server begins to stop.
func (r *router) follow() {
	for {
		changed := r.store.ReadyChanged()
		leader := r.store.Leader()
		r.forwarder.Lead(leader.GRPCAddr)
		r.holder.setLeader(leader.NodeID)
		if leader.NodeID == "" && r.electionTimeout > 0 { // the outage began one election timeout after the last contact
			r.holder.backdate(time.Now().Add(r.electionTimeout - r.store.Age()))
		}
		r.traffic.setLeading(leader.NodeID == r.store.NodeID())
		r.workers.SetLeading(leader.NodeID == r.store.NodeID())
		if leader.NodeID != r.store.NodeID() {
			r.debug.EndAll("this node does not lead any more")
		}
		select {
		case <-changed:
		case <-r.drain.ctx.Done():
			return
		}
	}
}

// start launches the goroutines that track the leader, if this node is in a cluster. It calls
// onLinkChange when the leader's API becomes unreachable, or reachable again.
func (r *router) start(onLinkChange func()) {
	if r.forwarder != nil {
		r.following.Go(r.follow)
		r.following.Go(func() { r.link.watch(r.drain.ctx, onLinkChange) })
		r.following.Go(func() { r.link.clearMarks(r.drain.ctx) })
	}
	if r.electionTimeout > 0 {
		r.following.Go(func() { r.evictor.run(r.drain.ctx) })
	}
}

// close waits for the router's goroutines and ends the forwarded calls in flight. The drain
// must have begun.
func (r *router) close() {
	r.following.Wait()
	if r.forwarder != nil {
		r.forwarder.Close()
	}
}

// forwardTarget reports whether a call that failed with err should be forwarded, and to which
// leader.
func (r *router) forwardTarget(ctx context.Context, err error) (*raftstore.NotLeaderError, bool) {
	if err == nil || r.forwarder == nil {
		return nil, false
	}
	var leader *raftstore.NotLeaderError
	if forwarded(ctx) || !errors.As(err, &leader) || leader.LeaderAddr == "" {
		return nil, false
	}
	return leader, !errors.Is(err, raftstore.ErrOutcomeUnknown) && !errors.Is(err, forward.ErrNotSent)
}

// route is the interceptor that forwards a call to the leader if the local handler fails with
// NotLeaderError. It holds and retries calls while there is no leader.
func (r *router) route(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	m, isMessage := req.(proto.Message)
	if !isMessage {
		return handler(ctx, req)
	}
	arrived := time.Now()
	var deducted time.Duration
	deductDelay := func() (mayWait bool) {
		delay := time.Since(arrived) - deducted
		deducted += delay
		return shorten(m, delay)
	}
	for {
		resp, err := handler(ctx, req)
		if leader, elsewhere := r.forwardTarget(ctx, err); elsewhere {
			resp, err = r.forwardUnary(ctx, leader, info.FullMethod, m, deductDelay())
		}
		if !r.holder.wait(ctx, m, arrived, err) {
			r.evictor.noteFailure(ctx, info.FullMethod, err)
			return resp, err
		}
		deductDelay()
	}
}

func (r *router) forwardUnary(ctx context.Context, leader *raftstore.NotLeaderError, method string, m proto.Message, mayWait bool) (any, error) {
	var stop <-chan struct{}
	if mayWait {
		stop = r.drain.ctx.Done()
	}
	answer, err := r.forward(ctx, leader, method, m, stop)
	if err != nil {
		return nil, err
	}
	// SetTrailer fails only if the response cannot be sent either.
	_ = grpc.SetTrailer(ctx, metadata.Pairs(leaderTrailer, leader.LeaderAddr))
	return encoded(answer), nil
}

// forward sends a call to the leader and returns the encoded response. Closing stop cancels the
// call; see forward.Forwarder.Do.
func (r *router) forward(
	ctx context.Context, leader *raftstore.NotLeaderError, method string, req proto.Message, stop <-chan struct{},
) ([]byte, error) {
	call, err := outgoing(ctx, method, req)
	if err != nil {
		return nil, err
	}
	span := r.traces.StartHop(ctx, method, leader.LeaderAddr)
	call.Traceparent = tracing.Traceparent(span)
	answer, err := r.forwarder.Do(ctx, leader.LeaderAddr, call, stop)
	err = r.explain(ctx, leader, err, stop != nil)
	r.traces.EndHop(span, err)
	return answer, err
}

// outgoing encodes a request for forwarding to the leader.
func outgoing(ctx context.Context, method string, req proto.Message) (forward.Call, error) {
	data, err := proto.Marshal(req)
	if err != nil {
		return forward.Call{}, fmt.Errorf("encode a request to the leader: %w", err)
	}
	return forward.Call{Method: method, Request: data, Principal: identityOf(ctx).Name, Tenant: requestTenant(req), Waits: longwait.MayWait(req)}, nil
}

// explain converts the error of a forwarded call to the one that its caller should get. waits
// means that the call may wait, so the drain may have cancelled it.
func (r *router) explain(ctx context.Context, leader *raftstore.NotLeaderError, err error, waits bool) error {
	if errors.Is(err, forward.ErrBusy) {
		r.limits.Reached(saturation.ForwardedCalls)
	}
	switch {
	case errors.Is(err, forward.ErrNotSent):
		return fmt.Errorf("%w: %w", leader, err)
	case cancelledByLeader(err) && ctx.Err() == nil && waits && r.drain.ctx.Err() != nil:
		return raftstore.ErrShuttingDown // this node's drain had the leader cancel it
	}
	return err
}

// shorten subtracts the time that the caller has already waited from a request's max_wait and
// total_wait. It reports whether the call may wait.
func shorten(req proto.Message, passed time.Duration) (mayWait bool) {
	less := func(d *durationpb.Duration) *durationpb.Duration {
		if d == nil {
			return nil
		}
		return durationpb.New(max(d.AsDuration()-passed, 0))
	}
	switch r := req.(type) {
	case *admitv1.AcquireRequest:
		r.MaxWait, r.TotalWait = less(r.MaxWait), less(r.TotalWait)
		return r.MaxWait != nil
	case *admitv1.BatchAcquireRequest:
		for _, item := range r.GetRequests() {
			item.MaxWait, item.TotalWait = less(item.MaxWait), less(item.TotalWait)
		}
		return slices.ContainsFunc(r.GetRequests(), waits)
	case *admitv1.NextDueRequest:
		r.MaxWait = less(r.MaxWait)
		return true
	default:
		return false
	}
}
