package server

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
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
	var rows []admission.HeldTenant
	for row := range p.All(q.Filter) {
		if len(rows) == sheddingChunk {
			out.Shedding.Held, out.Shedding.More = s.writeHeld(q.Pool, rows), true
			if err := stream.Send(out); err != nil {
				return err
			}
			out, rows = &admitv1.GetSheddingResponse{Shedding: &admitv1.Shedding{}}, rows[:0]
		}
		rows = append(rows, row)
	}
	if err := stream.Context().Err(); err != nil {
		return err
	}
	out.Shedding.Held = s.writeHeld(q.Pool, rows)
	return stream.Send(out)
}

// writeHeld names the limits of a View's rows, and converts them. It takes the state's lock for a few rows at a time, so that
// a long list does not delay the log.
func (s *statusService) writeHeld(pool string, rows []admission.HeldTenant) (out []*admitv1.HeldTenant) {
	const rowsPerLock = 250
	for part := range slices.Chunk(rows, rowsPerLock) {
		s.reads.replica.ViewAt(raftstore.ReadPoint{}, func(st *admission.State, at admission.Instant, w admission.Wall) {
			st.NameLimits(at, w, pool, part)
		})
	}
	for _, row := range rows {
		out = append(out, convert.WriteHeld(row))
	}
	return out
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
	top := p.Top(n, f)
	var rows []admission.HeldTenant
	for _, t := range top {
		rows = append(rows, t.Held...)
	}
	held := s.writeHeld(pool, rows)
	for _, t := range top {
		own := len(t.Held)
		out.Tenants = append(out.Tenants, &admitv1.TopTenant{Tenant: t.Tenant, Total: t.Due + t.Waiting, Held: held[:own:own]})
		held = held[own:]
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
