package idempotency

import (
	"cmp"
	"encoding/binary"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/slab"
)

// Receipt records the key of a finished dedupe job, which Schedule must not repeat.
type Receipt struct {
	Tenant, Key string
	At          logtime.Instant
	// Seq orders receipts by age.
	Seq uint64
}

// Estimates of a receipt with its indexes, for the engine's memory account.
const (
	// receiptBytes is charged below feature level 11.
	receiptBytes       = 96
	packedReceiptBytes = 34
)

func (r *Receipt) bytes() int64 { return receiptBytes + occupancy.TextBytes(r.Tenant, r.Key) }

// packedBytes adds an eighth to the key, because Go rounds up the size of a page.
func (r *Receipt) packedBytes() int64 { return int64(packedReceiptBytes + len(r.Key) + len(r.Key)/8) }

// packedReceipt is a stored Receipt: At in 8 bytes, the tenant's number, the key and Seq.
type packedReceipt []byte

func packReceipt(to []byte, r *Receipt, tenant uint32) packedReceipt {
	to = binary.LittleEndian.AppendUint64(to, uint64(r.At))
	to = binary.AppendUvarint(to, uint64(tenant))
	return binary.AppendUvarint(slab.AppendText(to, r.Key), r.Seq)
}

func (p packedReceipt) at() logtime.Instant { return logtime.Instant(binary.LittleEndian.Uint64(p)) }

func (p packedReceipt) fields() (tenant uint32, key []byte, seq slab.Reader) {
	r := slab.Reader(p[8:])
	tenant, key = uint32(r.Uvarint()), r.Text()
	return tenant, key, r
}

func (p packedReceipt) unpack(names *occupancy.Names) Receipt {
	tenant, key, seq := p.fields()
	return Receipt{names.Name(tenant), string(key), p.at(), seq.Uvarint()}
}

type receipts struct {
	records      slab.Heap
	byKey, byAge slab.Index
	// lastKey and lastAge are where the latest receipt went. A campaign's next one is often beside it.
	lastKey, lastAge slab.Cursor
	owners           occupancy.Owners
	doneRetention    time.Duration
	// DedupeKeys counts the receipts by tenant. The engine also counts its unfinished dedupe jobs here, so that each
	// has room for its receipt when it finishes.
	DedupeKeys occupancy.Table
}

// ReceiptBytes returns the charge for an owner's receipts. Both sums are kept, so that an upgrade visits no receipt.
func (s *receipts) ReceiptBytes(of occupancy.Owner, packed bool) int64 {
	if !packed {
		return s.DedupeKeys.Size(of).Bytes
	}
	return s.owners.Bytes(of) + s.DedupeKeys.Overhead(of)
}

func (s *receipts) receipt(ref slab.Ref) packedReceipt { return s.records.At(ref) }

// compareKey is the order of byKey: by the tenant's name, and then by key.
func (s *receipts) compareKey(ref slab.Ref, tenant, key string) int {
	number, stored, _ := s.receipt(ref).fields()
	if order := strings.Compare(s.owners.Name(number), tenant); order != 0 {
		return order
	}
	return slab.CompareText(stored, key)
}

func (s *receipts) withKey(tenant, key string) slab.Key {
	return func(ref slab.Ref) int { return s.compareKey(ref, tenant, key) }
}

// withAge finds a receipt in byAge. Only a damaged snapshot repeats a Seq, and the key then breaks the tie.
func (s *receipts) withAge(r *Receipt) slab.Key {
	return func(ref slab.Ref) int {
		_, _, seq := s.receipt(ref).fields()
		if order := cmp.Compare(seq.Uvarint(), r.Seq); order != 0 {
			return order
		}
		return s.compareKey(ref, r.Tenant, r.Key)
	}
}

// SetDoneRetention sets how long the key of a finished job is remembered.
func (s *receipts) SetDoneRetention(d time.Duration) { s.doneRetention = d }

func (s *receipts) expired(ref slab.Ref, now logtime.Instant) bool {
	return now.Sub(s.receipt(ref).at()) >= s.doneRetention
}

// HasReceipt reports whether there is an unexpired receipt with that key.
func (s *receipts) HasReceipt(tenant, key string, now logtime.Instant) bool {
	near := s.lastKey
	ref := s.byKey.Seek(&near, s.withKey(tenant, key))
	return ref != 0 && !s.expired(ref, now)
}

// AddReceipt stores a receipt, replacing any with the same key.
func (s *receipts) AddReceipt(r *Receipt) {
	if old := s.byKey.Seek(&s.lastKey, s.withKey(r.Tenant, r.Key)); old != 0 {
		s.dropReceipt(old)
	}
	s.DedupeKeys.Charge(r.Tenant, 1, r.bytes())
	ref := s.records.Add(packReceipt(make([]byte, 0, 128), r, s.owners.Charge(r.Tenant, r.packedBytes())))
	s.byKey.Add(&s.lastKey, s.withKey(r.Tenant, r.Key), ref)
	s.byAge.Add(&s.lastAge, s.withAge(r), ref)
}

// ReceiptsOlderThan counts the unexpired receipts of at least that age. It returns limit if it has to visit as many.
func (s *receipts) ReceiptsOlderThan(age time.Duration, now logtime.Instant, limit int) (n int) {
	visited := 0
	for ref := range s.byAge.From(slab.Cursor{}) {
		if now.Sub(s.receipt(ref).at()) < age {
			break
		}
		if visited++; visited == limit {
			return limit
		}
		if !s.expired(ref, now) {
			n++
		}
	}
	return n
}

func (s *receipts) expireReceipts(now logtime.Instant, budget int) {
	for range budget {
		oldest := s.byAge.First()
		if oldest == 0 || !s.expired(oldest, now) {
			return
		}
		s.dropReceipt(oldest)
	}
}

func (s *receipts) dropReceipt(ref slab.Ref) {
	r, near := s.receipt(ref).unpack(&s.owners.Names), s.lastKey
	s.byAge.Remove(&slab.Cursor{}, s.withAge(&r))
	s.byKey.Remove(&near, s.withKey(r.Tenant, r.Key))
	s.records.Remove(ref)
	s.DedupeKeys.Charge(r.Tenant, -1, r.bytes())
	s.owners.Charge(r.Tenant, -r.packedBytes())
}

// receiptImage is the receipts' part of a Snapshot.
type receiptImage struct {
	records slab.Heap
	byKey   slab.Index
	names   occupancy.Names
}

func (s *receipts) image() *receiptImage {
	return &receiptImage{s.records.Snapshot(), s.byKey.Snapshot(), s.owners.Snapshot()}
}

// Receipts yields the receipts by tenant and key.
func (s Snapshot) Receipts(yield func(Receipt) bool) {
	im := s.receipts
	for ref := range im.byKey.From(slab.Cursor{}) {
		if !yield(packedReceipt(im.records.At(ref)).unpack(&im.names)) {
			return
		}
	}
}
