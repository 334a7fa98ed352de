package reserve

import (
	"math"

	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
)

// Lease is the lease of the polls for one lane, or of the polls for one tenant on one of its flows.
type Lease struct {
	// Renewed is when a poll last changed the lease, and Until is when it ends.
	Renewed, Until logtime.Instant
	// Blocked means that a limit held those entries. Lacked are the POOL buckets among the limits, and Slots
	// is the poll's remaining room if slots or a concurrent bucket were.
	Blocked bool
	Lacked  limit.Mask
	Slots   int64
	// Spare means that the last poll had room left, so its worker is not what the entries wait for.
	Spare bool
	// Polled is when the last poll was logged, even if it left no lease.
	Polled logtime.Instant
}

// Live reports whether the lease has not ended.
func (l Lease) Live(now logtime.Instant) bool { return now < l.Until }

// Pins reports whether a flow with this lease is stored as fairqueue.Pinned. Its owner clears Until when it ends.
func (l Lease) Pins() bool { return l.Until != 0 }

// WaitsForPool reports whether the lease's entries compete with waiters now, and so hold the virtual time back.
func (l Lease) WaitsForPool(now logtime.Instant) bool {
	return l.Live(now) && (l.Lacked.Any() || l.Slots > 0)
}

// RenewAt returns when a poll that finds this blockage should be logged to keep the lease.
func (l Lease) RenewAt(found Lease) logtime.Instant {
	if found.Lacked.AndNot(l.Lacked).Any() || found.Slots > 0 && l.Slots == 0 {
		return 0
	}
	return min(l.Renewed.Add(l.Until.Sub(l.Renewed)/2), l.Until)
}

// After returns the lease after a poll that found this blockage. A poll without room left may come from a
// worker that is now busy, so it extends the lease by the least. One that claimed nothing never shortens it:
// two workers on slow timers can poll close together.
func (l Lease) After(found Lease, hasRoom, claimed bool, now logtime.Instant) Lease {
	length := ShortestLease
	if gap := now.Sub(l.Renewed); l.Renewed != 0 && gap <= LongestLease {
		length = min(max(leasePolls*gap, ShortestLease), LongestLease)
	}
	found.Polled, found.Spare = max(now, 1), hasRoom
	if found.Renewed, found.Until = found.Polled, l.Until; claimed {
		found.Until = min(l.Until, now.Add(length))
	}
	switch {
	case found.Blocked && hasRoom:
		found.Until = max(found.Until, now.Add(length))
	case found.Blocked || l.Blocked && l.Live(now): // the set-aside itself may be why this one was not blocked
		found.Until = max(found.Until, now.Add(ShortestLease))
	case !l.Live(now):
		return Lease{Polled: found.Polled}
	}
	if found.Until.Sub(now) > promptLease {
		found.Slots = min(found.Slots, 1)
	}
	return found
}

// AfterPassing returns the lease after a poll that was filled with other work in place of the blocked entries. It counts
// as a poll on a timer. Otherwise they would lose their tokens each time that the worker is busy.
func (l Lease) AfterPassing(found Lease, now logtime.Instant) Lease {
	next := l.After(found, true, false, now)
	next.Spare = false
	return next
}

// Merge returns what two leases that cover the same entries keep together.
func (l Lease) Merge(o Lease) Lease {
	l.Until, l.Lacked, l.Slots, l.Spare = max(l.Until, o.Until), l.Lacked.Or(o.Lacked), max(l.Slots, o.Slots), l.Spare || o.Spare
	return l
}

// HasWorker reports whether a worker will come, even if it is too busy to keep the lease: one has polled within the
// longest lease, or is still running a job.
func (l Lease) HasWorker(running int64, now logtime.Instant) bool {
	return l.Polled != 0 && (now < l.Polled.Add(LongestLease) || running > 0)
}

// Entries returns for how many entries the lease may keep a bucket that they lacked. Idle tokens of a concurrent bucket
// are lost, so it keeps those as it does slots.
func (l Lease) Entries(b *limit.Bucket) int64 {
	if b.Concurrent() {
		return max(l.Slots, 1)
	}
	return math.MaxInt64
}
