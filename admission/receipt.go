package admission

import (
	"cmp"
	"time"
)

// A receipt records something that Schedule must not repeat: a request ID, or the key of
// a finished dedupe entry. Receipts are counted apart from the request IDs and dedupe keys
// of Acquire, so producers cannot starve workers. A stored receipt is never modified.
type receipt struct {
	pool   *pool
	tenant string // empty for a request ID
	key    string
	// digest and statuses describe a request. statuses holds one ScheduleStatus per
	// entry, or 0 if the entry has not been accepted.
	digest   uint64
	statuses string
	at       Instant
	seq      uint64
}

// ReceiptRow is a remembered Schedule request ID or, with a Tenant, the key of a finished
// dedupe entry.
type ReceiptRow struct {
	Pool   string
	Tenant string
	Key    string
	Digest uint64
	// Statuses holds one ScheduleStatus per entry of the request, or 0.
	Statuses []byte
	At       Instant
	Seq      uint64
}

func (ReceiptRow) isRow() {}

func receiptLess(a, b *receipt) bool {
	return cmp.Or(cmp.Compare(a.pool.num, b.pool.num), cmp.Compare(a.tenant, b.tenant), cmp.Compare(a.key, b.key)) < 0
}

func receiptOlder(a, b *receipt) bool { return a.seq < b.seq }

// byAge returns the pool's index of this kind of receipt.
func (r *receipt) byAge() ordered[*receipt] {
	if r.tenant == "" {
		return r.pool.scheduleIDs
	}
	return r.pool.doneEntries
}

func (r *receipt) retention() time.Duration {
	if r.tenant == "" {
		return memoryWindow
	}
	return r.pool.doneRetention
}

func (r *receipt) expired(now Instant) bool { return now.Sub(r.at) >= r.retention() }

// receipt returns the unexpired receipt with that key, or nil.
func (s *State) receipt(p *pool, tenant, key string) *receipt {
	if r, ok := s.receipts.Get(&receipt{pool: p, tenant: tenant, key: key}); ok && !r.expired(s.t) {
		return r
	}
	return nil
}

// issueReceipt stores r as of now, replacing any receipt with the same key.
func (s *State) issueReceipt(r *receipt) {
	s.seq++
	r.at, r.seq = s.t, s.seq
	s.putReceipt(r)
}

func (s *State) putReceipt(r *receipt) {
	if old, replaced := s.receipts.Set(r); replaced {
		old.byAge().Delete(old)
	}
	r.byAge().Set(r)
}

// dropReceipts removes up to limit receipts, oldest first, while drop returns true.
func (s *State) dropReceipts(byAge ordered[*receipt], limit int, drop func(*receipt) bool) {
	for range limit {
		r, ok := byAge.Min()
		if !ok || !drop(r) {
			return
		}
		byAge.Delete(r)
		s.receipts.Delete(r)
	}
}

func anyReceipt(*receipt) bool { return true }

func (s *State) expireReceipts(p *pool) {
	expired := func(r *receipt) bool { return r.expired(s.t) }
	s.dropReceipts(p.scheduleIDs, forgetBatch, expired)
	s.dropReceipts(p.doneEntries, forgetBatch, expired)
}

func (r *receipt) export() ReceiptRow {
	return ReceiptRow{
		Pool: r.pool.name, Tenant: r.tenant, Key: r.key, Digest: r.digest, Statuses: []byte(r.statuses), At: r.at, Seq: r.seq,
	}
}

func (r *restorer) addReceipt(row ReceiptRow) error {
	p, err := r.pool(row.Pool)
	if err == nil {
		r.putReceipt(&receipt{
			pool: p, tenant: row.Tenant, key: row.Key, digest: row.Digest, statuses: string(row.Statuses), at: row.At, seq: row.Seq,
		})
	}
	return err
}
