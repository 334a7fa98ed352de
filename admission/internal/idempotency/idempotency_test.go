package idempotency

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
)

const window = logtime.Instant(Window)

// result returns the result of a request, or "" if it is not remembered.
func result(t *Table, tenant, id string, now logtime.Instant) string {
	r, _ := t.Get(tenant, id, now)
	return r.Result
}

func TestRequestsLastForTheWindow(t *testing.T) {
	s := New().Grants
	s.Add(&Request{Tenant: "a", ID: "x", Result: "first", At: 1, Seq: 1})
	s.Add(&Request{Tenant: "b", ID: "x", Result: "other", At: 5, Seq: 2})
	want(t, "at the end of the window", result(s, "a", "x", window), "first")
	want(t, "after it, before Expire", result(s, "a", "x", window+1), "")
	want(t, "room below 3", s.RoomAt(3), 0)
	want(t, "room below 2", s.RoomAt(2), window+1)
	want(t, "room below 1", s.RoomAt(1), window+5)
}

func TestARequestIsStoredWhole(t *testing.T) {
	s := New().Grants
	stored := Request{ID: "x", Owner: "a", Digest: 1<<63 + 5, Result: "\x00r", At: 7, Seq: 9, RetryFor: 5 * time.Minute}
	s.Add(&stored)
	got, _ := s.Get("", "x", 7)
	want(t, "request", got, stored)
}

func TestExpiringAnOldRequestKeepsItsSuccessor(t *testing.T) {
	s := New()
	s.Grants.AddKeepingSuperseded(&Request{ID: "y", At: 0, Seq: 1})
	s.Grants.AddKeepingSuperseded(&Request{ID: "x", Result: "old", At: 0, Seq: 2})
	s.Grants.AddKeepingSuperseded(&Request{ID: "x", Result: "new", At: window, Seq: 3})
	snapshot := s.Snapshot()
	s.Expire(window, 1)
	want(t, "requests after a budget of 1", s.Requests(), 2)
	s.Expire(window, 10)
	want(t, "requests", s.Requests(), 1)
	want(t, "result", result(s.Grants, "", "x", window), "new")
	want(t, "rows of an earlier snapshot", snapshot.Len(), 2)

	s.Grants.AddKeepingSuperseded(&Request{ID: "x", Result: "newest", At: 2 * window, Seq: 4})
	s.Grants.DropSuperseded()
	want(t, "requests after an upgrade", s.Requests(), 1)
	want(t, "result after an upgrade", result(s.Grants, "", "x", 2*window), "newest")
}

func TestReceiptsOfEachKindAreBoundedApart(t *testing.T) {
	s := New()
	s.SetDoneRetention(2 * Window)
	s.AddReceipt(&Receipt{Tenant: "a", Key: "job", Seq: 1})
	for i, id := range []string{"x", "y", "x"} {
		s.Schedules.Add(&Request{ID: id, Seq: uint64(i + 2)})
	}
	s.Schedules.EvictOldest(1, 10)
	want(t, "the oldest ID is evicted", s.Schedules.Has("", "y"), false)
	want(t, "a replaced one counts as new", s.Schedules.Has("", "x"), true)
	s.Expire(window, 10)
	want(t, "IDs after the window", s.Schedules.Len(), 0)
	want(t, "done keys after the window", s.DedupeKeys.Total(), 1)
	want(t, "a done key after its retention", s.HasReceipt("a", "job", 2*window), false)
}

func TestEvictionTakesTheOldestEndedIDOfTheLargestHolder(t *testing.T) {
	s := New().Grants
	s.Add(&Request{Tenant: "small", ID: "0", At: 0, Seq: 1})
	s.Add(&Request{Tenant: "large", ID: "1", At: 1, Seq: 2}, Permit{Index: 1}, Permit{Index: 2})
	s.Add(&Request{Owner: "large", ID: "2", At: 2, Seq: 3})
	s.Add(&Request{Tenant: "large", ID: "3", At: 3, Seq: 4})
	s.End(Permit{Index: 1})
	evict := func() (ids string) {
		s.Evict(0, 1)
		for _, r := range s.byExpiry.Items()[:s.Len()] {
			ids += r.id()
		}
		return ids
	}
	want(t, "window before any eviction", s.EffectiveWindow(10), Window)
	want(t, "IDs left", fmt.Sprint(evict(), " ", evict(), " ", evict(), " ", evict()), "013 01 1 1")
	want(t, "window", s.EffectiveWindow(10), 7)
	want(t, "room beside a live ID", s.Accepts("large", occupancy.LimitOf(1), 10), false)
	s.End(Permit{Index: 2})
	want(t, "room beside an ended ID", s.Accepts("large", occupancy.LimitOf(1), 10), true)
	want(t, "IDs left after its last permit", evict(), "")
}

func TestRetryForReadsTheMark(t *testing.T) {
	for id, period := range map[string]time.Duration{
		"admit-retry-30s-9f2c": 30 * time.Second, "admit-retry-86400s-": Window,
		"9f2c": 0, "admit-retry-30": 0, "admit-retry-0s-x": 0, "admit-retry--1s-x": 0, "admit-retry-s-x": 0, "x-admit-retry-30s-x": 0,
	} {
		want(t, id, RetryFor(id), period)
	}
}

// want fails unless got is what was wanted.
func want[T comparable](t *testing.T, what string, got, wanted T) {
	t.Helper()
	if got != wanted {
		t.Errorf("%s: %v, want %v", what, got, wanted)
	}
}
