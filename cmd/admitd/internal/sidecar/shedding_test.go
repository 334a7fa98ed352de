package sidecar

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/admitd/admit/internal/rpc/apilimit"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

func (f *fakeNode) lendsWith(s *admitv1.Shedding) {
	f.lends(func(r *admitv1alpha1.LeaseShareRequest) (*admitv1alpha1.LeaseShareResponse, error) {
		resp, err := lent(5000, admitv1.TokenShare_OPEN)(r)
		resp.Shedding = s
		return resp, err
	})
}

func TestLocalGrantsCarryTheLatestShedding(t *testing.T) {
	withShares(t, func(t *testing.T, m *machine, w *conn) {
		expect := func(source admitv1.DecisionSource, index uint64, age time.Duration) {
			t.Helper()
			resp, err := w.Acquire(t.Context(), someTokens)
			if s := resp.GetShedding(); resp.GetSource() != source || s.GetLogIndex() != index || s.GetAge().AsDuration() != age {
				t.Errorf("got %v, %v; want %v, index %d, age %v", resp, err, source, index, age)
			}
		}
		for _, index := range []uint64{7, 8} {
			m.node.lendsWith(&admitv1.Shedding{LogIndex: index})
			w.take(t)
			goes(100 * time.Millisecond)
			expect(fromShare, index, 100*time.Millisecond)
			goes(time.Minute)
		}
		m.node.hook(func(context.Context, int, any) error { return refusal(codes.Unavailable, errinfo.NotLeader, nil) })
		expect(fromFallback, 8, time.Minute+100*time.Millisecond)
	})
}

func TestABatchOfLocalGrantsFitsADefaultClient(t *testing.T) {
	withShares(t, func(t *testing.T, m *machine, w *conn) {
		held := slices.Repeat([]*admitv1.HeldTenant{{Tenant: strings.Repeat("t", 300)}}, 16)
		m.node.lendsWith(&admitv1.Shedding{Held: held})
		w.take(t)
		goes(time.Millisecond)
		batch, err := w.BatchAcquire(t.Context(), &admitv1.BatchAcquireRequest{Requests: slices.Repeat([]*admitv1.AcquireRequest{someTokens}, apilimit.Items)})
		if len(batch.GetResults()) != apilimit.Items || !batch.GetResults()[0].GetResponse().GetShedding().GetTruncated() {
			t.Errorf("got %d results, %v; want all, truncated", len(batch.GetResults()), err)
		}
		if next, err := w.Acquire(t.Context(), someTokens); len(next.GetShedding().GetHeld()) != len(held) {
			t.Errorf("the next grant has %d held rows, %v", len(next.GetShedding().GetHeld()), err)
		}
	})
}
