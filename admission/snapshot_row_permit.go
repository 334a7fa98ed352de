package admission

import "time"

// This file has the rows of requests and their permits.

// PermitRow is a live permit. Expires is on the lease clock, which is cluster time minus the gaps without a
// leader; see counters.lease.
type PermitRow struct {
	Token     Token
	Fence     int64
	Tenant    uint64
	Lane      string
	Granted   Instant
	Expires   Instant
	TTL       time.Duration
	Cost      int64
	BucketIDs uint32
	Cancelled bool
	Entry     string
	Letter    uint64
	Worker    string
	// Node is the node whose cap the permit counts against, or empty.
	Node string
	// Batch means that the permit covers several jobs. Cost is then the cost of each.
	Batch     bool
	LockKey   string
	DedupeKey string
	// Uncounted means that the permit holds no slot: it is rate-only, a token lease, overdue, or one that a pool in
	// shadow mode would have denied.
	Uncounted bool
	Borrowed  bool
	// Wanted is 0 unless the permit is a token lease, held by the client, sidecar or node that Worker names. Then it is
	// the number of tokens requested.
	Wanted int64
	// Track is as in FlowRow. Without the permitsKeepCategory rule, Category is set only if a bucket names it.
	Track, Category string
	Costs           Amounts
	Keys            Keys
	// BilledIn is the fairness unit in which the permit was charged, if that charge is corrected later. With
	// UnitTime, Billed is the slot time charged so far, in microseconds. See fair_unit.go.
	Billed   int64
	BilledIn FairnessUnit
	// HoldUntil is the end of the permit's max_hold, on the same clock as Expires, or 0.
	HoldUntil Instant
	// Only names the buckets that a token lease takes from. Empty means all that apply.
	Only Names
	// Overdue means that the permit has outlasted its max_hold plus StopGrace. Exclusive means that it blocks every
	// other holder of its lock.
	Overdue, Exclusive bool
	// LostSlot means that the permit is Uncounted only because it is overdue.
	LostSlot    bool
	RatePercent int32
	CostIfLost  int64
	CostsIfLost Amounts
	LedgerKeys  Keys
	// Call is the fence of the shared call that the job is in, or 0. CallCategory is the category that the call was
	// charged under. A call has no row: the rest of it is the same as in each of its jobs.
	Call         int64
	CallCategory string
	// Receipt means that the cancelled job had Dedupe.
	Receipt bool
	Prepaid Amounts
}

// PartRow is one job's part of a batch's permit. Permit is the Token.Position of the batch's permit, which was
// granted in the same log entry.
type PartRow struct {
	Token     Token
	Fence     int64
	Permit    uint32
	Entry     string
	Letter    uint64
	Cancelled bool
	// Receipt is as in PermitRow.
	Receipt bool
}

// WaiterRow is a queued Acquire. Until is when its wait times out. Until and DetachedUntil are in cluster time
// minus the gaps without a leader; see counters.lease.
type WaiterRow struct {
	Key       WaiterKey
	Seq       uint64
	Tenant    uint64
	Lane      string
	Cost      int64
	TTL       time.Duration
	LockKey   string
	DedupeKey string
	RequestID string
	Digest    uint64
	RateOnly  bool
	Settle    bool
	Worker    string
	Nonce     uint64
	AskedAt   Wall
	Until     Instant
	// DetachedUntil is when the wait ends unless the caller retries, or 0 while a caller is attached.
	DetachedUntil Instant
	// Track is as in FlowRow. Category is empty without the waitersKeepCategory rule.
	Track, Category string
	Costs           Amounts
	Keys            Keys
	// ParkedUntil is when a parked waiter is checked again (see parking), Never if it has no timer, or 0 if the
	// waiter is not parked.
	ParkedUntil Instant
	Parking     ParkingRow
	MaxHold     time.Duration
	// ParkedOn names the concurrent key that the waiter is queued for, or is empty.
	ParkedOn string
	// FreedAt is when the waiter, if it has keys or a lock, was last unparked, parked anew, or first in line when
	// its lock was freed, or 0. It is recorded only in pools where a lane has a yield policy; see pool.agesByKey.
	FreedAt Instant
	// Since is when the waiter began to wait, or 0 below Level5.
	Since           Instant
	ReleaseOptional bool
	RatePercent     int32
	CostIfLost      int64
	CostsIfLost     Amounts
	Prepaid         Amounts
	Ticket          TicketRow
}

// DoneRow is an Acquire's dedupe key whose permit was released as DONE. Finished dedupe jobs are ReceiptRows.
type DoneRow struct {
	Pool   string
	Tenant string
	Key    string
	At     Instant
	Seq    uint64
}

// EndedRow is a released or expired permit, or a spent grant (see permit_spent.go).
type EndedRow struct {
	Token   Token
	Pool    string
	Tenant  string
	At      Instant
	Seq     uint64
	Expired bool
	Loss    LossReason
	// Settlement is nil if no cost can be reported for the permit after its end.
	Settlement *Settlement
}

// RequestRow is a request ID and what it was granted.
type RequestRow struct {
	Pool   string
	Tenant string
	ID     string
	Digest uint64
	Tokens []Token
	Fence  int64
	At     Instant
	Seq    uint64
	// Owner is the tenant that an ID without a Tenant counts against, or empty.
	Owner string
	// RetryFor is the retry period that is encoded in the ID, or 0; see idempotency.RetryFor.
	RetryFor time.Duration
}

func (PermitRow) isRow()  {}
func (PartRow) isRow()    {}
func (WaiterRow) isRow()  {}
func (DoneRow) isRow()    {}
func (EndedRow) isRow()   {}
func (RequestRow) isRow() {}
