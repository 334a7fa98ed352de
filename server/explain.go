package server

import (
	"context"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/convert"
)

func (s *statusService) Explain(ctx context.Context, in *admitv1.ExplainRequest) (*admitv1.ExplainResponse, error) {
	q, err := convert.ReadExplain(in)
	if err != nil {
		return nil, err
	}
	var (
		e      *admission.Explanation
		failed *admission.Error
	)
	old, err := s.reads.view(ctx, in.GetStale(), func(st *admission.State, at admission.Instant, w admission.Wall) {
		e, failed = st.Explain(at, w, q)
	})
	if err != nil {
		return nil, err
	}
	if failed != nil {
		return nil, failed
	}
	out := convert.WriteExplanation(e)
	out.Traffic = s.reads.router.tenantTraffic(ctx, in.GetStale(), e.Pool, e.Tenant)
	return &admitv1.ExplainResponse{Explanation: out, Age: old}, nil
}
