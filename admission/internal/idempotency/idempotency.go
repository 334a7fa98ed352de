// Package idempotency remembers what one pool has already done, so that a retry does not do it
// again: the results of Acquire and NextDue by request ID, and the receipts of Schedule.
package idempotency

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
)

// Window is how long a request ID is remembered, in cluster time.
const Window = 10 * time.Minute

// Request is a request ID with the result that a retry gets. It is never modified once stored.
type Request[R any] struct {
	// Tenant is empty for a call that serves all tenants.
	Tenant, ID string
	// Digest identifies what was asked, so that one ID cannot stand for two requests.
	Digest uint64
	Result R
	At     logtime.Instant
	// Seq orders requests by age.
	Seq uint64
}

// requestItem has the key beside the pointer, so that a search does not miss the cache at each node.
type requestItem[R any] struct {
	tenant, id string
	request    *Request[R]
}

func (r *Request[R]) item() requestItem[R] { return requestItem[R]{r.Tenant, r.ID, r} }

// Store is one pool's requests and receipts. R is the type of a request's result.
type Store[R any] struct {
	requests collection.Tree[requestItem[R]]
	// byAge may still hold an expired request whose ID has been used again.
	byAge collection.Queue[*Request[R]]
	receipts
}

// New returns an empty store.
func New[R any]() *Store[R] {
	return &Store[R]{
		requests: collection.NewTree(func(a, b requestItem[R]) bool {
			if a.tenant != b.tenant {
				return a.tenant < b.tenant
			}
			return a.id < b.id
		}),
		receipts: newReceipts(),
	}
}

// Request returns the request with that ID, or nil if there is none within the Window before now.
func (s *Store[R]) Request(tenant, id string, now logtime.Instant) *Request[R] {
	found, ok := s.requests.Get(requestItem[R]{tenant: tenant, id: id})
	if !ok || now.Sub(found.request.At) >= Window {
		return nil
	}
	return found.request
}

// HasRequest reports whether the ID is stored, even if it has expired.
func (s *Store[R]) HasRequest(tenant, id string) bool {
	_, ok := s.requests.Get(requestItem[R]{tenant: tenant, id: id})
	return ok
}

// AddRequest stores a request, which must be the newest.
func (s *Store[R]) AddRequest(r *Request[R]) {
	s.requests.Set(r.item())
	s.byAge.Push(r)
}

// Requests returns the number of requests that Expire has not dropped.
func (s *Store[R]) Requests() int { return s.byAge.Len() }

// RoomAt returns when fewer than limit requests will be within the Window, or 0 if fewer are stored.
func (s *Store[R]) RoomAt(limit int) logtime.Instant {
	if over := s.byAge.Len() - limit; over >= 0 {
		return s.byAge.At(over).At.Add(Window)
	}
	return 0
}

// Expire drops what is too old: up to budget requests, and as many receipts of each kind.
func (s *Store[R]) Expire(now logtime.Instant, budget int) {
	s.expireReceipts(now, budget)
	for ; budget > 0 && s.byAge.Len() > 0 && now.Sub(s.byAge.Front().At) >= Window; budget-- {
		r := s.byAge.Pop()
		if found, ok := s.requests.Get(r.item()); ok && found.request == r {
			s.requests.Delete(r.item())
		}
	}
}

// Snapshot is a point-in-time view of a store. Any goroutine may read it.
type Snapshot[R any] struct {
	requests collection.Tree[requestItem[R]]
	receipts collection.Tree[*Receipt]
}

// Snapshot returns a view. It copies no rows.
func (s *Store[R]) Snapshot() Snapshot[R] {
	return Snapshot[R]{collection.Clone(s.requests), collection.Clone(s.byKey)}
}

// Len returns the number of requests and receipts.
func (s Snapshot[R]) Len() int { return s.requests.Len() + s.receipts.Len() }

// Requests yields the requests by tenant and ID. To restore them, add them in the order of Seq.
func (s Snapshot[R]) Requests(yield func(*Request[R]) bool) {
	collection.Scan(s.requests, func(i requestItem[R]) bool { return yield(i.request) })
}

// Receipts yields the receipts by tenant and key.
func (s Snapshot[R]) Receipts(yield func(*Receipt) bool) { collection.Scan(s.receipts, yield) }
