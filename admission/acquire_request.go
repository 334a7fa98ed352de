package admission

import (
	"hash/fnv"
	"strconv"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/idempotency"
)

// This file makes requests idempotent. A pool remembers what each request ID was granted, so that a retry
// gets the same result.

// forgetBatch bounds the old records of each kind that one log entry drops from a pool.
const forgetBatch = 2000

// grantRecord is what a request ID was granted.
type grantRecord struct {
	tokens []Token
	fence  int64 // of an Acquire
}

// request returns what the ID was granted, or nil. Reusing an ID for a different request is an error.
func (p *pool) request(tenant, id string, digest uint64, now Instant) (*grantRecord, *Error) {
	if id == "" {
		return nil, nil
	}
	switch r := p.seen.Request(tenant, id, now); {
	case r == nil:
		return nil, nil
	case r.Digest != digest:
		return nil, requestMismatch()
	default:
		return &r.Result, nil
	}
}

// noteRequest remembers what an ID was granted.
func (s *State) noteRequest(p *pool, tenant, id string, digest uint64, granted grantRecord) {
	s.seq++
	p.seen.AddRequest(&idempotency.Request[grantRecord]{Tenant: tenant, ID: id, Digest: digest, Result: granted, At: s.t, Seq: s.seq})
}

// issueReceipt stores a receipt as of now.
func (s *State) issueReceipt(p *pool, r *idempotency.Receipt) {
	s.seq++
	r.At, r.Seq = s.t, s.seq
	p.seen.AddReceipt(r)
}

// requestsFreeAt returns when the pool can remember one more ID for the lane.
func (p *pool) requestsFreeAt(l *lane) Instant {
	return p.seen.RoomAt(int(l.allowance(p.limits.RequestIDs)))
}

// requestIDsFull reports whether the request has an ID for which limits.request_ids has no room.
func (a *pendingAcquire) requestIDsFull(now Instant) bool {
	return a.op.RequestID != "" && now < a.flow.tenant.pool.requestsFreeAt(a.flow.lane)
}

// forgetOld drops the request IDs, receipts and ended permits that are too old.
func (s *State) forgetOld(p *pool) {
	p.seen.Expire(s.t, forgetBatch)
	past := s.t.Add(-idempotency.Window)
	for n := 0; n < forgetBatch && p.ended.Len() > 0 && p.ended.Front().at <= past; n++ {
		s.permits.forgetEnded(p)
	}
}

// digest hashes the request's parameters, to detect an ID that is reused for a different request. It is 0
// for a request without an ID.
func (a *Acquire) digest() uint64 {
	if a.RequestID == "" {
		return 0
	}
	sum := digestOf(
		a.Pool, a.Category, strconv.FormatInt(a.Cost, 10), a.TTL.String(), a.WorkerID, a.LockKey, a.DedupeKey,
		strconv.FormatBool(a.RateOnly), strconv.FormatBool(a.Settle),
	)
	if a.Costs == "" && a.Keys == "" { // stored digests of such requests must stay valid
		return sum
	}
	return digestOf(strconv.FormatUint(sum, 16), string(a.Costs), string(a.Keys))
}

func (n *NextDue) digest() uint64 {
	fields := []string{
		strconv.Itoa(n.MaxItems), n.TTL.String(), n.WorkerID, n.Tenant,
		n.Node.ID, strconv.FormatInt(n.Node.Owned, 10), strconv.FormatInt(n.Node.Total, 10),
		strconv.FormatBool(n.Batch), strconv.Itoa(len(n.LaneLimits)),
	}
	for _, lane := range collection.SortedKeys(n.LaneLimits) {
		fields = append(fields, lane, strconv.FormatInt(n.LaneLimits[lane], 10))
	}
	return digestOf(append(fields, n.Lanes...)...)
}

func digestOf(fields ...string) uint64 {
	text := make([]byte, 0, 256) // enough for a typical request
	for _, f := range fields {
		text = strconv.AppendInt(text, int64(len(f)), 10)
		text = append(text, ':')
		text = append(text, f...)
	}
	h := fnv.New64a()
	h.Write(text)
	return h.Sum64()
}
