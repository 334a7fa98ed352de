package server

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
)

// busyStore serves a state whose pool "llm" has many tenants, each with a permit and a due job that waits for a slot.
type busyStore struct{ *customerStore }

func newBusyStore(tenants int) busyStore {
	s := &customerStore{Store: apitest.NewStore(), state: admission.NewAt(admission.LatestLevel()), now: february2, onView: func() {}}
	n := int64(tenants)
	s.apply(admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{{
		Name: "llm", MaxActive: n, Limits: admission.LimitsPolicy{Tenants: n, NewTenantsPerSecond: n},
	}}}})
	for i := range tenants {
		s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(i), Cost: 1})
	}
	for i := range tenants {
		s.apply(&admission.Schedule{Pool: "llm", Jobs: []admission.JobSpec{{Tenant: customerName(i), Key: "job", Relative: true}}})
	}
	return busyStore{s}
}

func (s busyStore) PoolView(_ raftstore.ReadPoint, pool string) (*admission.View, error) {
	at, w := s.state.Now()
	view, _ := s.state.View(at, w, pool)
	return view, nil
}

// leavingCaller is a context that is cancelled once it has been checked a number of times.
type leavingCaller struct {
	context.Context
	checks int
}

func (c *leavingCaller) Err() error {
	if c.checks--; c.checks < 0 {
		return context.Canceled
	}
	return nil
}

func TestAListingStopsWhenItsCallerLeaves(t *testing.T) {
	const tenants = 1000
	s := newBusyStore(tenants)
	r := reads{replica: s}
	due, status := newDueWorkService(s, r, newWorkerWatch(s)), newStatusService(r, nil, nil, "")
	jobs := func(ctx context.Context, token string) (*admitv1.ListEntriesResponse, error) {
		return due.ListEntries(ctx, &admitv1.ListEntriesRequest{Pool: "llm", PageSize: 10, PageToken: token, Stale: true})
	}
	second := apitest.Succeeds(jobs(t.Context(), ""))(t).GetNextPageToken()
	for name, read := range map[string]func(context.Context) (any, error){
		"jobs":                func(ctx context.Context) (any, error) { return jobs(ctx, "") },
		"second page of jobs": func(ctx context.Context) (any, error) { return jobs(ctx, second) },
		"permits": func(ctx context.Context) (any, error) {
			return status.ListPermits(ctx, &admitv1.ListPermitsRequest{Pool: "llm", PageSize: 10, Stale: true})
		},
		"held tenants": func(ctx context.Context) (any, error) {
			return status.topHeld(ctx, true, "llm", admission.HeldFilter{}, 10)
		},
	} {
		ctx := &leavingCaller{t.Context(), tenants / 10}
		if _, err := read(ctx); !errors.Is(err, context.Canceled) || ctx.checks < -5 {
			t.Errorf("%s: got %v, and %d checks after the caller had left", name, err, max(-ctx.checks, 0))
		}
	}
	if kept := len(due.listings.kept); kept != 0 {
		t.Errorf("%d incomplete listings are kept for the next page", kept)
	}
	if _, err := due.ListDead(&leavingCaller{t.Context(), 0}, &admitv1.ListDeadRequest{Pool: "llm", Stale: true}); !errors.Is(err, context.Canceled) {
		t.Errorf("dead letters: got %v", err)
	}
}

// BenchmarkListings measures the first page of the listings that scan a whole pool.
func BenchmarkListings(b *testing.B) {
	const tenants = 100_000
	s := newBusyStore(tenants)
	r := reads{replica: s}
	due, status := newDueWorkService(s, r, newWorkerWatch(s)), newStatusService(r, nil, nil, "")
	b.Run(fmt.Sprint("jobs=", tenants), func(b *testing.B) {
		for b.Loop() {
			if _, err := due.ListEntries(b.Context(), &admitv1.ListEntriesRequest{Pool: "llm", Stale: true}); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run(fmt.Sprint("permits=", tenants), func(b *testing.B) {
		for b.Loop() {
			if _, err := status.ListPermits(b.Context(), &admitv1.ListPermitsRequest{Pool: "llm", Stale: true}); err != nil {
				b.Fatal(err)
			}
		}
	})
}
