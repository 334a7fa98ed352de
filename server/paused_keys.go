package server

import (
	"context"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

func (s *policyService) ListPausedKeys(ctx context.Context, in *admitv1.ListPausedKeysRequest) (*admitv1.ListPausedKeysResponse, error) {
	l, err := convert.ReadListPausedKeys(in)
	if err != nil {
		return nil, err
	}
	var rows []admission.PausedKey
	var next admission.KeyPlace
	var failed *admission.Error
	var index uint64
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, at admission.Instant, _ admission.Wall) {
		index = st.Index()
		rows, next, failed = st.ListPausedKeys(at, l.Filter, l.After, l.Size)
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	out := convert.WritePausedKeys(index, l, rows, next)
	out.Age = old
	return out, nil
}
