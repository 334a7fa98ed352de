package server

import (
	"context"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

func (s *statusService) ListPermits(ctx context.Context, in *admitv1.ListPermitsRequest) (*admitv1.ListPermitsResponse, error) {
	l, err := convert.ReadListPermits(in)
	if err != nil {
		return nil, err
	}
	done, err := s.views.turn(ctx, in.GetTenant())
	if err != nil {
		return nil, err
	}
	defer done()
	image, at, old, err := s.reads.imageAt(ctx, in.GetStale())
	if err != nil {
		return nil, err
	}
	image = image.Until(callerLeft(ctx))
	rows, failed := image.ListPermits(at, l.Filter, l.After, l.Size+1)
	if failed != nil {
		return nil, failed
	}
	out := convert.WritePermits(image.Header().Index, l, rows)
	out.Age = old
	if in.GetPageToken() == "" {
		out.Ages = convert.WriteAges(image.PermitsByAge(at, l.Filter))
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return out, nil
}
