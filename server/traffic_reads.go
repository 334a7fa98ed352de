package server

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	forwardv1 "github.com/admitd/admit/proto/admit/forward/v1"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/traffic"
)

// How long a follower waits for the leader's traffic counts before it responds without
// them. A stale read waits less, because it is meant to work without a leader.
const (
	trafficWait      = 5 * time.Second
	staleTrafficWait = time.Second
)

// leads reports whether this node is the leader, which alone has the cluster's counts.
func (t *trafficCounter) leads() bool { return t.store.Leader().NodeID == t.store.NodeID() }

// report returns this node's counts for a pool, with the tenants' weights.
func (t *trafficCounter) report(pool string, q traffic.Query) *admitv1.PoolTraffic {
	t.configure()
	out := t.recorder.Report(pool, q)
	t.store.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, _ admission.Wall) {
		for _, row := range out.GetTenants() {
			if row.Tenant != "" {
				status, _ := st.TenantStatus(at, pool, row.Tenant) // a tenant that the pool rejects has no weight
				row.Weight = status.Share.Weight
			}
		}
	})
	return out
}

func (t *trafficCounter) top(in *admitv1.TopShedRequest) (*admitv1.PoolTraffic, error) {
	q, n, err := convert.ReadTopShed(in)
	if err != nil {
		return nil, err
	}
	return t.report(q.Pool, traffic.Query{
		N: n, Tenant: q.Filter.Tenant, Reason: in.GetReason(), Long: in.GetLongWindow(), Samples: in.GetSamples(), Fair: true,
	}), nil
}

func (s *forwardService) Traffic(ctx context.Context, in *forwardv1.TrafficRequest) (*forwardv1.TrafficResponse, error) {
	if !forwarded(ctx) {
		return nil, errNoNode
	}
	if !s.traffic.leads() {
		return &forwardv1.TrafficResponse{}, nil
	}
	out, err := s.traffic.top(in.GetQuery())
	return &forwardv1.TrafficResponse{Traffic: out}, err
}

// poolTraffic returns the leader's counts. It returns nil if there is no leader, or the
// leader is too slow to report them. The rest of a read is useful without them.
func (r *router) poolTraffic(ctx context.Context, in *admitv1.TopShedRequest) *admitv1.PoolTraffic {
	if r.forwarder == nil || r.traffic.leads() {
		out, _ := r.traffic.top(in) // the caller has validated it
		return out
	}
	leader := r.store.Leader()
	if leader.GRPCAddr == "" || forwarded(ctx) {
		return nil
	}
	wait := trafficWait
	if in.GetStale() {
		wait = staleTrafficWait
	}
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	answer, err := r.forward(ctx, &raftstore.NotLeaderError{LeaderAddr: leader.GRPCAddr, LeaderID: leader.NodeID},
		forwardv1.ForwardService_Traffic_FullMethodName, &forwardv1.TrafficRequest{Query: in}, nil)
	var resp forwardv1.TrafficResponse
	// Discard unknown fields from a newer leader, because this node could not redact them.
	if err != nil || (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(answer, &resp) != nil {
		return nil
	}
	return resp.GetTraffic()
}

// tenantTraffic is poolTraffic for one tenant.
func (r *router) tenantTraffic(ctx context.Context, stale bool, pool, tenant string) *admitv1.TenantTraffic {
	if tenant == "" {
		return nil
	}
	rows := r.poolTraffic(ctx, &admitv1.TopShedRequest{Pool: pool, Tenant: tenant, Stale: stale, LongWindow: true}).GetTenants()
	if len(rows) == 0 {
		return nil
	}
	return rows[0]
}

// ownTraffic is tenantTraffic with the weight cleared, because a Shedding does not report
// it.
func (r *router) ownTraffic(ctx context.Context, stale bool, pool, tenant string) *admitv1.TenantTraffic {
	row := r.tenantTraffic(ctx, stale, pool, tenant)
	if row != nil {
		row.Weight = 0
	}
	return row
}
