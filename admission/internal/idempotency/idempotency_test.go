package idempotency

import (
	"testing"

	"github.com/admitd/admit/admission/internal/logtime"
)

const window = logtime.Instant(Window)

func TestRequestsLastForTheWindow(t *testing.T) {
	s := New[string]()
	s.AddRequest(&Request[string]{Tenant: "a", ID: "x", Result: "first", At: 1})
	s.AddRequest(&Request[string]{Tenant: "b", ID: "x", Result: "other", At: 5})
	want(t, "at the end of the window", s.Request("a", "x", window).Result, "first")
	want(t, "after it, before Expire", s.Request("a", "x", window+1), nil)
	want(t, "room below 3", s.RoomAt(3), 0)
	want(t, "room below 2", s.RoomAt(2), window+1)
	want(t, "room below 1", s.RoomAt(1), window+5)
}

func TestExpiringAnOldRequestKeepsItsSuccessor(t *testing.T) {
	s := New[string]()
	s.AddRequest(&Request[string]{ID: "y", At: 0})
	s.AddRequest(&Request[string]{ID: "x", Result: "old", At: 0})
	s.AddRequest(&Request[string]{ID: "x", Result: "new", At: window})
	snapshot := s.Snapshot()
	s.Expire(window, 1)
	want(t, "requests after a budget of 1", s.Requests(), 2)
	s.Expire(window, 10)
	want(t, "requests", s.Requests(), 1)
	want(t, "result", s.Request("", "x", window).Result, "new")
	want(t, "rows of an earlier snapshot", snapshot.Len(), 2)
}

func TestReceiptsOfEachKindAreBoundedApart(t *testing.T) {
	s := New[string]()
	s.SetDoneRetention(2 * Window)
	s.AddReceipt(&Receipt{Tenant: "a", Key: "job", Seq: 1})
	for i, id := range []string{"x", "y", "x"} {
		s.AddReceipt(&Receipt{Key: id, Seq: uint64(i + 2)})
	}
	s.EvictScheduleIDs(1, 10)
	want(t, "the oldest ID is evicted", s.Receipt("", "y", 0), nil)
	want(t, "a replaced one counts as new", s.Receipt("", "x", 0) != nil, true)
	s.Expire(window, 10)
	want(t, "IDs after the window", s.ScheduleIDs(), 0)
	want(t, "done keys after the window", s.DedupeKeys.Total(), 1)
	want(t, "a done key after its retention", s.Receipt("a", "job", 2*window), nil)
}

// want fails unless got is what was wanted.
func want[T comparable](t *testing.T, what string, got, wanted T) {
	t.Helper()
	if got != wanted {
		t.Errorf("%s: %v, want %v", what, got, wanted)
	}
}
