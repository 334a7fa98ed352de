package server

import (
	"context"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
	"github.com/admitd/admit/server/internal/limiter"
)

type dueWorkService struct {
	admitv1.UnsafeDueWorkServiceServer
	store   Store
	workers workerWatch
	longReads
	listings jobListings
}

func newDueWorkService(store Store, reads reads, workers workerWatch) *dueWorkService {
	return &dueWorkService{store: store, workers: workers, longReads: newLongReads(reads)}
}

func (s *dueWorkService) Schedule(ctx context.Context, in *admitv1.ScheduleRequest) (*admitv1.ScheduleResponse, error) {
	limiter.Weigh(ctx, len(in.GetEntries()))
	op, err := convert.ReadSchedule(in)
	if err != nil {
		return nil, err
	}
	answer, res, err := do[*admission.ScheduleResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	out := convert.WriteSchedule(answer, res)
	s.reads.router.traffic.show(&out.Shedding, in.GetPool(), in.GetEntries()[0].GetTenant())
	return out, nil
}

func (s *dueWorkService) Unschedule(ctx context.Context, in *admitv1.UnscheduleRequest) (*admitv1.UnscheduleResponse, error) {
	op, err := convert.ReadUnschedule(in)
	if err != nil {
		return nil, err
	}
	answer, res, err := do[*admission.UnscheduleResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	return &admitv1.UnscheduleResponse{WasClaimed: res.WasClaimed, Decided: convert.WritePlace(answer.Place)}, nil
}

func (s *dueWorkService) ListDead(ctx context.Context, in *admitv1.ListDeadRequest) (*admitv1.ListDeadResponse, error) {
	l, err := convert.ReadListDead(in)
	if err != nil {
		return nil, err
	}
	image, old, done, err := s.image(ctx, in.GetStale(), l.Filter.Tenant)
	if err != nil {
		return nil, err
	}
	defer done()
	rows, failed := image.ListDead(l.Pool, l.Filter, l.After, l.Size+1)
	if failed != nil {
		return nil, failed
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	out := convert.WriteDead(image.Header().Index, l, rows)
	out.Age, out.StopAtDeadLetter = old, image.StopsAtDeadLetter(l.Pool)
	out.FeatureLevel = uint32(image.Header().FeatureLevel)
	return out, nil
}

func (s *dueWorkService) GetEntry(ctx context.Context, in *admitv1.GetEntryRequest) (*admitv1.GetEntryResponse, error) {
	pool, tenant, key, err := convert.ReadGetEntry(in)
	if err != nil {
		return nil, err
	}
	var e admission.ListedJob
	var failed *admission.Error
	var index uint64
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		index = st.Index()
		e, failed = st.GetJob(pool, tenant, key)
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	return &admitv1.GetEntryResponse{Entry: convert.WriteEntry(e), LogIndex: index, Age: old}, nil
}

func (s *dueWorkService) Redrive(ctx context.Context, in *admitv1.RedriveRequest) (*admitv1.RedriveResponse, error) {
	op, err := convert.ReadRedrive(in)
	if err != nil {
		return nil, err
	}
	pool, filter := op.Pool, op.Filter
	answer, res, err := do[*admission.DeadResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	next := convert.CursorToken(convert.RedriveKind, pool, filter, res.Next)
	return &admitv1.RedriveResponse{Redriven: int32(res.Count), NextPageToken: next, Decided: convert.WritePlace(answer.Place)}, nil
}

func (s *dueWorkService) PurgeDead(ctx context.Context, in *admitv1.PurgeDeadRequest) (*admitv1.PurgeDeadResponse, error) {
	op, err := convert.ReadPurgeDead(in)
	if err != nil {
		return nil, err
	}
	pool, filter := op.Pool, op.Filter
	answer, res, err := do[*admission.DeadResult](ctx, s.store, op)
	if err != nil {
		return nil, err
	}
	if res.Err != nil {
		return nil, res.Err
	}
	next := convert.CursorToken(convert.PurgeKind, pool, filter, res.Next)
	return &admitv1.PurgeDeadResponse{Purged: int32(res.Count), NextPageToken: next, Decided: convert.WritePlace(answer.Place)}, nil
}

func (s *dueWorkService) ListGroups(ctx context.Context, in *admitv1.ListGroupsRequest) (*admitv1.ListGroupsResponse, error) {
	l, err := convert.ReadListGroups(in)
	if err != nil {
		return nil, err
	}
	rows := make([]admission.GroupProgress, 1)
	var failed *admission.Error
	var index uint64
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		index = st.Index()
		if l.Group != "" {
			rows[0], failed = st.GetGroup(l.Pool, l.Tenant, l.Group)
		} else {
			rows, failed = st.ListGroups(l.Pool, l.Tenant, l.After, l.Size+1)
		}
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	out := convert.WriteGroups(index, l, rows)
	out.Age = old
	return out, nil
}

func (s *dueWorkService) ListPausedGroups(ctx context.Context, in *admitv1.ListPausedGroupsRequest) (*admitv1.ListPausedGroupsResponse, error) {
	l, err := convert.ReadListPausedGroups(in)
	if err != nil {
		return nil, err
	}
	var rows []admission.PausedGroup
	var failed *admission.Error
	var index uint64
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, _ admission.Instant, _ admission.Wall) {
		index = st.Index()
		rows, failed = st.ListPausedGroups(l.Filter, l.After, l.Size+1)
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	out := convert.WritePausedGroups(index, l, rows)
	out.Age = old
	return out, nil
}

func (s *dueWorkService) ListFinished(ctx context.Context, in *admitv1.ListFinishedRequest) (*admitv1.ListFinishedResponse, error) {
	l, err := convert.ReadListFinished(in)
	if err != nil {
		return nil, err
	}
	var page admission.FinishedPage
	var failed *admission.Error
	var index uint64
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, at admission.Instant, _ admission.Wall) {
		index = st.Index()
		page, failed = st.ListFinished(at, l.Pool, l.Filter, l.Size+1)
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	out := convert.WriteFinished(l, page)
	out.LogIndex, out.Age = index, old
	return out, nil
}
