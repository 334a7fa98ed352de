package server

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/debuglog"
	"github.com/admitd/admit/server/internal/lanehistory"
	"github.com/admitd/admit/server/internal/limiter"
)

type statusService struct {
	admitv1.UnsafeStatusServiceServer
	reads   reads
	history *lanehistory.History
	debug   *debuglog.Logger
	nodeID  string
	// views limits the long reads of held-back work, and of the list of permits.
	views longReads
}

// maxViews limits concurrent point-in-time views: each keeps old versions of the state's rows from being freed.
const maxViews = 8

func newStatusService(reads reads, past *lanehistory.History, debug *debuglog.Logger, nodeID string) *statusService {
	return &statusService{reads: reads, history: past, debug: debug, nodeID: nodeID, views: longReads{reads, limiter.NewTurns(maxViews)}}
}

func (s *statusService) QueueHealth(ctx context.Context, in *admitv1.QueueHealthRequest) (*admitv1.QueueHealthResponse, error) {
	pool, err := convert.ReadQueueHealth(in)
	if err != nil {
		return nil, err
	}
	p := convert.NewHealth()
	p.Age, err = s.reads.view(ctx, in.GetStale(), func(st *admission.State, at admission.Instant, w admission.Wall) {
		readHealth(&p, st, at, w, pool)
	})
	if err != nil {
		return nil, err
	}
	if pool != "" && len(p.Pools) == 0 {
		return nil, unknownPool(s.reads.replica, pool)
	}
	for _, h := range p.Pools {
		if h.Jobs+h.Active > 0 {
			p.Jobs[h.Pool] = runnableJobs(s.reads.replica, h.Pool)
		}
	}
	return convert.WriteQueueHealth(p), nil
}

func readHealth(p *convert.Health, st *admission.State, at admission.Instant, w admission.Wall, pool string) {
	p.At, p.Index = at, st.Index()
	_, p.Revision, _ = st.Policy()
	p.Pools = st.Health(at, w, pool)
	p.Moves = slices.DeleteFunc(slices.Clone(st.Moves()), func(m admission.PoolMove) bool { return pool != "" && m.Pool != pool })
	for _, h := range p.Pools {
		p.Limits[h.Pool] = st.Limits(at, h.Pool)
		p.Failures[h.Pool] = st.Failures(h.Pool)
		_, p.Stopping[h.Pool] = st.Stopping(at, h.Pool)
	}
}

func (s *statusService) LaneHistory(ctx context.Context, in *admitv1.LaneHistoryRequest) (*admitv1.LaneHistoryResponse, error) {
	pool, err := convert.ReadLaneHistory(in)
	if err != nil {
		return nil, err
	}
	known := false
	if _, err := s.reads.view(ctx, true, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		known = st.HasPool(pool)
	}); err != nil {
		return nil, err
	}
	if !known {
		return nil, unknownPool(s.reads.replica, pool)
	}
	return &admitv1.LaneHistoryResponse{Samples: s.history.Pool(pool, time.Now())}, nil
}

func (s *statusService) GetTenant(ctx context.Context, in *admitv1.GetTenantRequest) (*admitv1.GetTenantResponse, error) {
	pool, tenant, err := convert.ReadGetTenant(in)
	if err != nil {
		return nil, err
	}
	var found admission.TenantStatus
	var failed *admission.Error
	var index uint64
	var now admission.Wall
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, at admission.Instant, wall admission.Wall) {
		index, now = st.Index(), wall
		found, failed = st.TenantStatus(at, pool, tenant)
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	return &admitv1.GetTenantResponse{Tenant: convert.NewTenantWriter(now).Tenant(found), LogIndex: index, Age: old}, nil
}

func (s *statusService) ListTenants(ctx context.Context, in *admitv1.ListTenantsRequest) (*admitv1.ListTenantsResponse, error) {
	l, err := convert.ReadListTenants(in)
	if err != nil {
		return nil, err
	}
	var rows []admission.TenantStatus
	var failed *admission.Error
	var next string
	var index uint64
	var now admission.Wall
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, at admission.Instant, wall admission.Wall) {
		index, now = st.Index(), wall
		rows, next, failed = st.FindTenants(at, l.TenantFilter, l.Size)
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	out := convert.NewTenantWriter(now).Page(l.Pool, rows, next)
	out.LogIndex, out.Age = index, old
	return out, nil
}

// DebugPool turns a pool's decision log on or off. Only the leader decides, so on a
// follower ReadPoint fails and the call is forwarded.
func (s *statusService) DebugPool(ctx context.Context, in *admitv1.DebugPoolRequest) (*admitv1.DebugPoolResponse, error) {
	pool, span, err := convert.ReadDebugPool(in)
	if err != nil {
		return nil, err
	}
	point, err := s.reads.replica.ReadPoint(ctx)
	if err != nil {
		return nil, err
	}
	known := false
	s.reads.replica.ViewAt(point, func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		known = st.HasPool(pool)
	})
	if !known {
		return nil, unknownPool(s.reads.replica, pool)
	}
	if err := s.debug.Watch(ctx, pool, span, identityOf(ctx).Name); err != nil {
		return nil, err
	}
	return &admitv1.DebugPoolResponse{NodeId: s.nodeID, Duration: durationpb.New(span)}, nil
}
