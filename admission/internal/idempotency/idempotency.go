// Package idempotency remembers what one pool has already done, so that a retry does not do it again: the results of
// calls by request ID, and the keys of finished dedupe jobs.
package idempotency

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// Window is the longest that a request ID is remembered, in cluster time.
const Window = 10 * time.Minute

// Store is what one pool remembers. Schedule has its own table of request IDs, so that producers cannot fill the
// table that workers need.
type Store struct {
	// Grants has the request IDs of Acquire and NextDue. Schedules has the request IDs of Schedule.
	Grants, Schedules *Table
	receipts
}

// New returns an empty store.
func New() *Store {
	return &Store{Grants: newTable(), Schedules: newTable()}
}

// Requests returns the number of request IDs of Acquire and NextDue.
func (s *Store) Requests() int { return s.Grants.Len() }

// Expire drops what is too old, up to budget rows of each kind.
func (s *Store) Expire(now logtime.Instant, budget int) {
	s.Grants.expire(now, budget)
	s.Schedules.expire(now, budget)
	s.expireReceipts(now, budget)
}

// Snapshot is a point-in-time view of a store. Any goroutine may read it.
type Snapshot struct {
	grants, schedules collection.Tree[*row]
	receipts          *receiptImage
}

// Snapshot returns a view. It copies no rows.
func (s *Store) Snapshot() Snapshot {
	return Snapshot{collection.Clone(s.Grants.byID), collection.Clone(s.Schedules.byID), s.image()}
}

// Len returns the number of requests and receipts.
func (s Snapshot) Len() int { return s.grants.Len() + s.schedules.Len() + s.receipts.byKey.Len() }

// Grants yields the requests of Acquire and NextDue by tenant and ID.
func (s Snapshot) Grants(yield func(Request) bool) { scan(s.grants, yield) }

// Schedules yields the requests of Schedule by ID.
func (s Snapshot) Schedules(yield func(Request) bool) { scan(s.schedules, yield) }

func scan(rows collection.Tree[*row], yield func(Request) bool) {
	collection.Scan(rows, func(r *row) bool { return yield(r.request()) })
}
