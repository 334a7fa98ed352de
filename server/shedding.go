package server

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

// sheddingChunk is the most rows in one message of the GetShedding stream.
const sheddingChunk = 1000

// poolView waits for a turn, and then returns a point-in-time view of the work that a pool's limits are holding back.
// Its scans end with ctx; see callerLeft. The caller must call done.
func (s *statusService) poolView(ctx context.Context, stale bool, pool, tenant string) (p *admission.View, old convert.Age, done func(), err error) {
	if done, err = s.views.turn(ctx, tenant); err != nil {
		return nil, nil, nil, err
	}
	if p, old, err = s.reads.poolView(ctx, stale, pool); err != nil {
		done()
		return nil, nil, nil, err
	}
	return p.Until(callerLeft(ctx)), old, done, nil
}

func (s *statusService) GetShedding(in *admitv1.GetSheddingRequest, stream grpc.ServerStreamingServer[admitv1.GetSheddingResponse]) error {
	q, err := convert.ReadGetShedding(in)
	if err != nil {
		return err
	}
	p, old, done, err := s.poolView(stream.Context(), in.GetStale(), q.Pool, q.Filter.Tenant)
	if err != nil {
		return err
	}
	defer done()
	out := &admitv1.GetSheddingResponse{Shedding: convert.WriteShedding(&p.Shedding), Age: old}
	out.Shedding.Traffic = s.reads.router.ownTraffic(stream.Context(), in.GetStale(), q.Pool, q.Filter.Tenant)
	for row := range p.All(q.Filter) {
		if len(out.Shedding.Held) == sheddingChunk {
			out.Shedding.More = true
			if err := stream.Send(out); err != nil {
				return err
			}
			out = &admitv1.GetSheddingResponse{Shedding: &admitv1.Shedding{}}
		}
		out.Shedding.Held = append(out.Shedding.Held, convert.WriteHeld(row))
	}
	if err := stream.Context().Err(); err != nil {
		return err
	}
	return stream.Send(out)
}

func (s *statusService) TopShed(ctx context.Context, in *admitv1.TopShedRequest) (*admitv1.TopShedResponse, error) {
	q, n, err := convert.ReadTopShed(in)
	if err != nil {
		return nil, err
	}
	out, err := s.topHeld(ctx, in.GetStale(), q.Pool, q.Filter, n)
	if err != nil {
		return nil, err
	}
	out.Traffic = s.reads.router.poolTraffic(ctx, in)
	return out, nil
}

func (s *statusService) topHeld(ctx context.Context, stale bool, pool string, f admission.HeldFilter, n int) (*admitv1.TopShedResponse, error) {
	p, old, done, err := s.poolView(ctx, stale, pool, f.Tenant)
	if err != nil {
		return nil, err
	}
	defer done()
	out := &admitv1.TopShedResponse{ClusterTime: durationpb.New(time.Duration(p.At)), LogIndex: p.Index, Age: old}
	for _, t := range p.Top(n, f) {
		row := &admitv1.TopTenant{Tenant: t.Tenant, Total: t.Due + t.Waiting}
		for _, h := range t.Held {
			row.Held = append(row.Held, convert.WriteHeld(h))
		}
		out.Tenants = append(out.Tenants, row)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return out, nil
}

func (s *statusService) WatchShedding(in *admitv1.WatchSheddingRequest, stream grpc.ServerStreamingServer[admitv1.WatchSheddingResponse]) error {
	q, interval, err := convert.ReadWatchShedding(in)
	if err != nil {
		return err
	}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	var told *admitv1.Shedding
	for {
		now, old, err := s.shedding(stream.Context(), in.GetStale(), q)
		if err != nil {
			return err
		}
		if news := timeless(now); told == nil || !proto.Equal(news, told) {
			told = news
			now.Traffic = s.reads.router.ownTraffic(stream.Context(), in.GetStale(), q.Pool, q.Tenant)
			if err := stream.Send(&admitv1.WatchSheddingResponse{Shedding: now, Age: old}); err != nil {
				return err
			}
		}
		select {
		case <-tick.C:
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

// shedding returns a pool's current Shedding: its lanes' backlogs, and which tenants are held back and why.
func (s *statusService) shedding(ctx context.Context, stale bool, q admission.SheddingQuery) (now *admitv1.Shedding, old convert.Age, err error) {
	old, err = s.reads.view(ctx, stale, func(st *admission.State, at admission.Instant, w admission.Wall) {
		if !st.HasPool(q.Pool) {
			return
		}
		shedding := st.Shedding(at, w, q)
		now = convert.WriteShedding(&shedding)
	})
	if err == nil && now == nil {
		err = unknownPool(s.reads.replica, q.Pool)
	}
	return now, old, err
}

// timeless returns a copy of s without the fields that change merely because time
// passes, so that a watch can detect real changes.
func timeless(s *admitv1.Shedding) *admitv1.Shedding {
	s = proto.CloneOf(s)
	s.ClusterTime, s.LogIndex = nil, 0
	for _, l := range s.Lanes {
		l.OldestAge = nil
	}
	for _, h := range s.Held {
		h.OldestAge, h.RetryAfter = nil, nil
	}
	return s
}
