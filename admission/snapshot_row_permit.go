package admission

import "time"

// This file has the rows of requests and their permits.

// PermitRow is a live permit. Expires is on the lease clock.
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
	// Node is the node whose cap it counts against, or empty.
	Node string
	// Batch means that it covers several entries. Cost is then the cost of each.
	Batch     bool
	LockKey   string
	DedupeKey string
	// Uncounted means that it holds no slot: it is rate-only, a token share, or granted in shadow mode.
	Uncounted bool
	Borrowed  bool
	// Wanted, if set, marks a token share of the sidecar that Worker names. It is the tokens requested.
	Wanted int64
	// Track is as in FlowRow. Category is set only where a bucket names it.
	Track, Category string
	Costs           Amounts
	Keys            Keys
	// Billed is what the fair queue has charged for it, in tag units of BilledIn.
	Billed   int64
	BilledIn FairnessUnit
	// HoldUntil is the end of its max_hold on the lease clock, or 0.
	HoldUntil Instant
	// Only names the buckets of a token share that does not take from all.
	Only Names
	// Overdue means that it has outlasted its max_hold and StopGrace, and Exclusive that it fills its lock.
	Overdue, Exclusive bool
	// LostSlot means that it is Uncounted only because it is overdue.
	LostSlot    bool
	RatePercent int32
	CostIfLost  int64
	CostsIfLost Amounts
	LedgerKeys  Keys
}

// PartRow is one entry's part of a batch's permit. Permit is the permit's position
// in the same log entry.
type PartRow struct {
	Token     Token
	Fence     int64
	Permit    uint32
	Entry     string
	Letter    uint64
	Cancelled bool
}

// WaiterRow is a queued Acquire. Until and DetachedUntil are on the lease clock.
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
	// DetachedUntil is when it ends unless its caller retries, or 0 while a caller is attached.
	DetachedUntil Instant
	// Track is as in FlowRow. Category is empty without the waitersKeepCategory rule.
	Track, Category string
	Costs           Amounts
	Keys            Keys
	// ParkedUntil is when it is checked again if it is parked, or 0.
	ParkedUntil Instant
	Parking     ParkingRow
	MaxHold     time.Duration
	// ParkedOn names the concurrent key in whose line it waits, or is empty.
	ParkedOn string
	// FreedAt is when a key or a lock last stopped holding it, or 0.
	FreedAt Instant
	// Since is when it began to wait, or 0 below Level5.
	Since           Instant
	ReleaseOptional bool
	RatePercent     int32
	CostIfLost      int64
	CostsIfLost     Amounts
}

// DoneRow is a dedupe key whose job is done.
type DoneRow struct {
	Pool   string
	Tenant string
	Key    string
	At     Instant
	Seq    uint64
}

// EndedRow is a released or expired permit.
type EndedRow struct {
	Token   Token
	Pool    string
	Tenant  string
	At      Instant
	Seq     uint64
	Expired bool
	Loss    LossReason
	// Settlement is nil if it takes no late cost.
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
	// RetryFor is the retry period that the ID is marked with, or 0.
	RetryFor time.Duration
}

func (PermitRow) isRow()  {}
func (PartRow) isRow()    {}
func (WaiterRow) isRow()  {}
func (DoneRow) isRow()    {}
func (EndedRow) isRow()   {}
func (RequestRow) isRow() {}
