package server

import (
	"context"
	"errors"
	"testing"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/apitest"
	"github.com/admitd/admit/server/internal/limiter"
)

func TestListsWaitForTheirTurn(t *testing.T) {
	store := apitest.NewStore()
	s := newDueWorkService(store, reads{store, &router{}}, workerWatch{})
	s.turns = limiter.NewTurns(1)
	done, err := s.turn(t.Context(), "acme")
	if err != nil {
		t.Fatal(err)
	}
	given, up := context.WithCancel(t.Context())
	up()
	if _, err := s.ListEntries(given, &admitv1.ListEntriesRequest{Pool: "p"}); !errors.Is(err, context.Canceled) {
		t.Errorf("entries were listed for nobody: %v", err)
	}
	if _, err := s.ListDead(given, &admitv1.ListDeadRequest{Pool: "p"}); !errors.Is(err, context.Canceled) {
		t.Errorf("the dead were listed for nobody: %v", err)
	}
	done()
	// Every list gives its place back, one that fails too.
	for range 2 {
		_, err := s.ListEntries(t.Context(), &admitv1.ListEntriesRequest{Pool: "p"})
		if got := tell(t, statusError(err, true)); got.reason != "POOL_NOT_FOUND" {
			t.Errorf("got %+v", got)
		}
		_, err = s.ListDead(t.Context(), &admitv1.ListDeadRequest{Pool: "p"})
		if got := tell(t, statusError(err, true)); got.reason != "POOL_NOT_FOUND" {
			t.Errorf("got %+v", got)
		}
	}
}
