package idempotency

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
)

// Receipt records something that Schedule must not repeat: a request ID, or the key of a
// finished dedupe entry. Receipts are counted apart from Requests, so that producers cannot
// starve workers. A receipt is never modified once stored.
type Receipt struct {
	// Tenant is empty for a request ID.
	Tenant, Key string
	// Digest and Statuses describe a request. Statuses has one byte for each entry, 0 if the
	// entry has not been accepted.
	Digest   uint64
	Statuses string
	At       logtime.Instant
	// Seq orders receipts by age.
	Seq uint64
}

type receipts struct {
	byKey collection.Tree[*Receipt]
	// scheduleIDs and doneKeys index the two kinds by age.
	scheduleIDs, doneKeys collection.Tree[*Receipt]
	doneRetention         time.Duration
	// DedupeKeys counts the keys of finished entries by tenant. The engine adds its unfinished dedupe
	// entries, so that each has room for its receipt.
	DedupeKeys occupancy.Table
}

func newReceipts() receipts {
	older := func(a, b *Receipt) bool { return a.Seq < b.Seq }
	return receipts{
		byKey: collection.NewTree(func(a, b *Receipt) bool {
			return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Key, b.Key)) < 0
		}),
		scheduleIDs: collection.NewTree(older),
		doneKeys:    collection.NewTree(older),
	}
}

// SetDoneRetention sets how long the key of a finished entry is remembered.
func (s *receipts) SetDoneRetention(d time.Duration) { s.doneRetention = d }

func (s *receipts) expired(r *Receipt, now logtime.Instant) bool {
	if r.Tenant == "" {
		return now.Sub(r.At) >= Window
	}
	return now.Sub(r.At) >= s.doneRetention
}

// Receipt returns the unexpired receipt with that key, or nil.
func (s *receipts) Receipt(tenant, key string, now logtime.Instant) *Receipt {
	if r, ok := s.byKey.Get(&Receipt{Tenant: tenant, Key: key}); ok && !s.expired(r, now) {
		return r
	}
	return nil
}

// AddReceipt stores a receipt, replacing any with the same key.
func (s *receipts) AddReceipt(r *Receipt) {
	byAge := s.doneKeys
	if r.Tenant == "" {
		byAge = s.scheduleIDs
	}
	if old, replaced := s.byKey.Set(r); replaced {
		byAge.Delete(old)
	} else if r.Tenant != "" {
		s.DedupeKeys.Add(r.Tenant, 1)
	}
	byAge.Set(r)
}

// ScheduleIDs returns the number of receipts for request IDs.
func (s *receipts) ScheduleIDs() int { return s.scheduleIDs.Len() }

// EvictScheduleIDs drops the oldest receipts for request IDs above limit, up to budget of them.
func (s *receipts) EvictScheduleIDs(limit, budget int) {
	for range min(s.scheduleIDs.Len()-limit, budget) {
		r, _ := s.scheduleIDs.PopMin()
		s.byKey.Delete(r)
	}
}

func (s *receipts) expireReceipts(now logtime.Instant, budget int) {
	for _, byAge := range []collection.Tree[*Receipt]{s.scheduleIDs, s.doneKeys} {
		for range budget {
			r, ok := byAge.Min()
			if !ok || !s.expired(r, now) {
				break
			}
			byAge.Delete(r)
			s.byKey.Delete(r)
			if r.Tenant != "" {
				s.DedupeKeys.Add(r.Tenant, -1)
			}
		}
	}
}
