package server

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
)

// leveledStore rejects what its feature level cannot log, as raftstore does.
type leveledStore struct {
	*apitest.Store
	level admission.FeatureLevel
}

func (s leveledStore) Do(ctx context.Context, reqs ...raftstore.Request) ([]raftstore.Answer, error) {
	if err := s.level.Check(reqs[0].Op); err != nil {
		return nil, err
	}
	return s.Store.Do(ctx, reqs...)
}

func TestPolicyHistoryNamesTheCallerFromLevel2(t *testing.T) {
	for level, want := range map[admission.FeatureLevel][]string{
		admission.Level1: {"", ""},
		admission.Level2: {"bob\ufffd[2J\ufffd", "ann"},
	} {
		store := leveledStore{apitest.NewStore(), level}
		store.State = admission.NewAt(level)
		s := &policyService{store: store, reads: reads{replica: store}, log: slog.New(slog.DiscardHandler)}
		for pool, name := range []string{"ann", "bob\x1b[2J\xff"} {
			ctx := context.WithValue(t.Context(), identityKey{}, Identity{Name: name})
			policy := &admitv1.Policy{Pools: []*admitv1.Pool{{Name: string(rune('a' + pool))}}}
			if _, err := s.ApplyPolicy(ctx, &admitv1.ApplyPolicyRequest{Policy: policy}); err != nil {
				t.Fatal(err)
			}
		}
		history, err := s.ListRevisions(t.Context(), &admitv1.ListRevisionsRequest{Stale: true})
		var got []string
		for _, r := range history.GetRevisions() {
			got = append(got, r.GetAppliedBy())
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("level %d: got %q, %v; want %q", level, got, err, want)
		}
	}
}
