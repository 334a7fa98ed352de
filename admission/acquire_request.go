package admission

import (
	"hash/fnv"
	"slices"
	"strconv"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/logtime"
)

// This file makes requests idempotent. A pool remembers what each request ID was granted, so that a retry
// gets the same result.

// forgetBatch bounds the old records of each kind that one log entry drops from a pool.
const forgetBatch = 2000

// request returns the grant recorded for a request ID, or nil. Reusing an ID for a different request is an error.
func (p *pool) request(tenant, id string, digest uint64, now Instant) (*grantRecord, *Error) {
	if id == "" {
		return nil, nil
	}
	switch r, ok := p.seen.Grants.Get(tenant, id, now); {
	case !ok:
		return nil, nil
	case r.Digest != digest:
		return nil, requestMismatch()
	default:
		return new(unpackGrant(r.Result)), nil
	}
}

// noteRequest records an Acquire's grant under its request ID.
func (s *State) noteRequest(p *pool, tenant, id string, digest uint64, granted grantRecord) {
	s.noteGrant(p, idempotency.Request{Tenant: tenant, ID: id, Digest: digest}, granted)
}

// notePoll records a NextDue's claims under its request ID.
func (s *State) notePoll(p *pool, op *NextDue, claims []Token) {
	s.noteGrant(p, idempotency.Request{Owner: op.Tenant, ID: op.RequestID, Digest: op.digest()}, grantRecord{tokens: claims})
}

func (s *State) noteGrant(p *pool, r idempotency.Request, granted grantRecord) {
	live := make([]idempotency.Permit, 0, usualClaims)
	for _, token := range granted.tokens {
		if !granted.spent {
			live = append(live, token.requestTablePermit())
		}
	}
	r.Result = string(granted.pack(make([]byte, 0, 64)))
	s.storeRequest(p, p.seen.Grants, &r, live)
}

// noteSchedule remembers the statuses of a Schedule, one byte for each job. The ID counts against the tenant
// of the first job, passing over tenants that are being deleted.
func (s *State) noteSchedule(p *pool, op *Schedule, digest uint64, statuses []byte) {
	first := slices.IndexFunc(op.Jobs, func(j JobSpec) bool { return p.beingDeleted(j.Tenant) == nil })
	r := &idempotency.Request{Owner: op.Jobs[max(first, 0)].Tenant, ID: op.RequestID, Digest: digest, Result: string(statuses)}
	s.storeRequest(p, p.seen.Schedules, r, nil)
}

// storeRequest stores a request with the current time. With the evictRequestIDs rule, a full table first evicts an
// ID whose permits have ended, if there is one.
func (s *State) storeRequest(p *pool, table *idempotency.Table, r *idempotency.Request, live []idempotency.Permit) {
	s.seq++
	r.At, r.Seq = s.t, s.seq
	if !s.featureLevel.has(evictRequestIDs) {
		p.legacyStoreRequest(table, r, live)
		return
	}
	if int64(table.Len()) >= p.limits.RequestIDs {
		table.Evict(0, 1)
	}
	r.RetryFor = idempotency.RetryFor(r.ID)
	table.Add(r, live...)
}

// issueReceipt records, with the current time, that a job scheduled with Dedupe has succeeded.
func (s *State) issueReceipt(p *pool, r *idempotency.Receipt) {
	s.seq++
	r.At, r.Seq = s.t, s.seq
	p.seen.AddReceipt(r)
}

// requestsFreeAt returns when the request ID table will have room for the lane again. At feature levels with the
// evictRequestIDs rule the result is Never (unknown), because room depends on when permits end.
func (p *pool) requestsFreeAt(l *lane) Instant {
	if !p.featureLevel.has(evictRequestIDs) {
		return p.legacyRequestsFreeAt(l)
	}
	return logtime.Never
}

// requestIDsFull reports whether the request ID table is too full to accept another ID from this tenant in this
// lane. With the evictRequestIDs rule, only live permits' IDs count.
func (l *lane) requestIDsFull(tenant string, now Instant) bool {
	p := l.pool
	if !p.featureLevel.has(evictRequestIDs) {
		return now < p.legacyRequestsFreeAt(l)
	}
	return !p.seen.Grants.Accepts(tenant, l.tableLimit(p.limits.RequestIDs), now)
}

// requestIDsFull reports whether the request has an ID for which limits.request_ids has no room.
func (a *pendingAcquire) requestIDsFull(now Instant) bool {
	return a.op.RequestID != "" && a.flow.lane.requestIDsFull(a.op.Tenant, now)
}

// RequestIDWindow returns how long the pool currently remembers request IDs: 10 minutes, or less if reaching
// limits.request_ids has forced evictions. Evictions from before the state was restored are not counted.
func (s *State) RequestIDWindow(at Instant, pool string) time.Duration {
	p := s.pools.byName(pool)
	if p == nil {
		return 0
	}
	at = max(at, s.t)
	return min(p.seen.Grants.EffectiveWindow(at), p.seen.Schedules.EffectiveWindow(at))
}

// forgetOld drops expired request IDs, receipts and ended permits. If limits.request_ids was lowered, it also
// evicts the excess IDs whose permits have ended.
func (s *State) forgetOld(p *pool) {
	p.seen.Expire(s.t, forgetBatch)
	if s.featureLevel.has(evictRequestIDs) {
		limit := p.cappedTableLimit(p.limits.RequestIDs)
		p.seen.Grants.Evict(limit.Rows+limit.Overflow, forgetBatch)
		p.seen.Schedules.Evict(limit.Rows, forgetBatch)
	}
	past := s.t.Add(-idempotency.Window)
	for n := 0; n < forgetBatch && p.ended.Len() > 0 && p.ended.Front().at <= past; n++ {
		s.forgetEnded(p.ended.Pop())
	}
}

// digest hashes the parameters that a retry must repeat, to detect an ID that is reused for a different request. It
// is 0 for a request without an ID.
func (a *Acquire) digest() uint64 {
	if a.RequestID == "" {
		return 0
	}
	sum := digestOf(
		a.Pool, a.Category, strconv.FormatInt(a.Cost, 10), a.TTL.String(), a.WorkerID, a.LockKey, a.DedupeKey,
		strconv.FormatBool(a.RateOnly), strconv.FormatBool(a.Settle),
	)
	if a.Costs != "" || a.Keys != "" { // stored digests of other requests must stay valid
		sum = digestOf(strconv.FormatUint(sum, 16), string(a.Costs), string(a.Keys))
	}
	return withMaxHold(sum, a.MaxHold)
}

func withMaxHold(sum uint64, maxHold time.Duration) uint64 {
	if maxHold == 0 {
		return sum
	}
	return digestOf(strconv.FormatUint(sum, 16), maxHold.String())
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
	for _, category := range n.Categories {
		fields = append(fields, "category "+category)
	}
	return withMaxHold(digestOf(append(fields, n.Lanes...)...), n.MaxHold)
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
