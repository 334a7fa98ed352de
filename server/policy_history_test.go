package server

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
)

func TestPolicyHistoryNamesTheCaller(t *testing.T) {
	store := apitest.NewStore()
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
	if want := []string{"bob\ufffd[2J\ufffd", "ann"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
}
