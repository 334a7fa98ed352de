package relay

import (
	"context"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/rpc/errinfo"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	// maxRequestBytes keeps a call well below the server's message limit.
	maxRequestBytes = 1 << 20
	// resendWindow is the age up to which a stored batch is resent. Added to MaxTakeover, the longest that a call
	// may take, it is less than the 10 minutes for which admit remembers a request ID, unless
	// limits.request_ids makes it evict the ID sooner.
	resendWindow = 8 * time.Minute
)

// poolRows are the items of one pool's calls, with their row IDs.
type poolRows struct {
	pool               string
	entryIDs, eventIDs []int64
	entries            []*admitv1.EntrySpec
	events             []*admitv1.EventSpec
}

// sequence identifies jobs that must be applied in row order: those with the same key, or ordered
// ones with the same lock key.
type sequence struct{ pool, tenant, key, lockKey string }

// sequences is the set of sequences for which a job has been seen.
type sequences map[sequence]bool

// add records a job, and reports whether it is the first in every sequence that it belongs to.
func (seen sequences) add(pool string, e *admitv1.EntrySpec) (first bool) {
	key := sequence{pool: pool, tenant: e.Tenant, key: e.Key}
	first, seen[key] = !seen[key], true
	if e.Ordered {
		lock := sequence{pool: pool, tenant: e.Tenant, lockKey: e.LockKey}
		first, seen[lock] = first && !seen[lock], true
	}
	return first
}

// group sorts rows into calls. It takes only the first job of a sequence: if that were shed and a
// second accepted, the retry would apply them in the wrong order.
func group(rows []row) (pools []*poolRows, invalid outcome) {
	byName, seen, size := make(map[string]*poolRows), make(sequences, len(rows)), 0
	for _, r := range rows {
		if r.invalid != nil {
			invalid.fail(r.id, "INVALID_FIELD: "+r.invalid.Error())
			continue
		}
		p := byName[r.pool]
		if p == nil {
			p = &poolRows{pool: r.pool}
			byName[r.pool], pools = p, append(pools, p)
		}
		if r.event != nil {
			p.eventIDs, p.events = append(p.eventIDs, r.id), append(p.events, r.event)
			size += len(r.event.Id) + len(r.event.Type) + len(r.event.Tenant) + len(r.event.Key)
		} else if seen.add(r.pool, r.entry) {
			p.entryIDs, p.entries = append(p.entryIDs, r.id), append(p.entries, r.entry)
			size += r.entry.SizeVT()
		}
		if size >= maxRequestBytes {
			break
		}
	}
	return pools, invalid
}

func (r *relay) deliver(ctx context.Context, s *session, rows []row) error {
	pools, invalid := group(rows)
	if len(invalid.failed) > 0 {
		if err := r.settle(ctx, s, invalid, nil); err != nil {
			return err
		}
	}
	for _, p := range pools {
		if err := r.holdSuccessors(ctx, s, p); err != nil {
			return err
		}
		if err := r.schedule(ctx, s, p.pool, p.entryIDs, p.entries); err != nil {
			return err
		}
		if err := r.publish(ctx, s, p); err != nil {
			return err
		}
	}
	return nil
}

// schedule stores a new batch and sends it for the first time. It calls the stub without the
// client's retries, because it must know whether an earlier try may have been applied.
func (r *relay) schedule(ctx context.Context, s *session, pool string, ids []int64, entries []*admitv1.EntrySpec) error {
	if len(ids) == 0 || r.stopping() {
		return nil
	}
	call, cancel := r.callContext(ctx)
	defer cancel()
	b := &batch{rows: ids, request: &admitv1.ScheduleRequest{Pool: pool, Entries: entries, RequestId: client.NewRequestID()}}
	if err := s.storeBatch(ctx, b); err != nil {
		return err
	}
	var node peer.Peer
	resp, err := r.Admit.DueWork().Schedule(call, b.request, grpc.Peer(&node))
	if err == nil {
		return r.settleSchedule(ctx, s, b, resp)
	}
	switch f := failureOf(err); {
	case f.reason == errinfo.PoolMoved:
		return r.settle(ctx, s, outcome{shed: ids, moved: f.Message()}, b)
	case f.rejected():
		o := blame(f, ids, entries)
		if err := r.settle(ctx, s, o, b); err != nil || len(o.failed) > 0 {
			return err
		}
		half := len(ids) / 2
		if err := r.schedule(ctx, s, pool, ids[:half], entries[:half]); err != nil {
			return err
		}
		return r.schedule(ctx, s, pool, ids[half:], entries[half:])
	case f.undecided() || node.Addr == nil:
		// The call changed nothing, so delete the stored batch. Otherwise a long outage of admit
		// would make it too old to resend, and its rows would fail as OUTCOME_UNKNOWN.
		if err := s.settle(ctx, outcome{}, b); err != nil {
			return err
		}
	}
	return fmt.Errorf("schedule in pool %q: %w", pool, err)
}

// resend finishes the batch that an earlier session left, which admit may have applied.
func (r *relay) resend(ctx context.Context, s *session) error {
	call, cancel := r.callContext(ctx)
	defer cancel()
	b, err := s.storedBatch(ctx)
	switch {
	case err != nil || b == nil:
		return err
	case b.request == nil:
		return r.doubt(ctx, s, b, "its stored batch is damaged")
	case b.age > resendWindow:
		return r.doubt(ctx, s, b, fmt.Sprintf("its batch is %v old, too old to resend safely", b.age.Round(time.Second)))
	}
	resp, err := r.Admit.DueWork().Schedule(call, b.request)
	if err == nil {
		return r.settleSchedule(ctx, s, b, resp)
	}
	switch f := failureOf(err); {
	case f.reason == "INVALID_FIELD" || f.reason == "UPGRADE_REQUIRED": // every earlier try was just as invalid
		return r.settle(ctx, s, blame(f, b.rows, b.request.Entries), b)
	case f.rejected(): // the policy or the credential may have changed since
		return r.doubt(ctx, s, b, "resending its batch failed with "+f.text())
	}
	return fmt.Errorf("schedule in pool %q: %w", b.request.Pool, err)
}

func (r *relay) doubt(ctx context.Context, s *session, b *batch, why string) error {
	var o outcome
	for _, id := range b.rows {
		o.fail(id, "OUTCOME_UNKNOWN: the job may have been scheduled; "+why)
	}
	return r.settle(ctx, s, o, b)
}

// callContext returns the context for a call to admit. For a Schedule, create it before the
// preceding SQL statement. It then expires before a standby can evict this session, so a relay that
// resumes after a freeze does not send the call.
func (r *relay) callContext(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, r.Takeover)
}

func (r *relay) settleSchedule(ctx context.Context, s *session, b *batch, resp *admitv1.ScheduleResponse) error {
	if len(resp.GetResults()) != len(b.rows) {
		return fmt.Errorf("admit returned %d results for %d jobs", len(resp.GetResults()), len(b.rows))
	}
	var o outcome
	for i, result := range resp.GetResults() {
		switch id := b.rows[i]; {
		case result.GetError().GetReason() == errinfo.PoolMoved: // the pool moved in the middle of the call
			o.shed = append(o.shed, id)
		case result.GetStatus() == admitv1.ScheduleResult_STATUS_ERROR:
			o.fail(id, itemText(result.GetError()))
		case result.GetDead():
			o.fail(id, deadLetter+" the job failed earlier, costs too much or is past its deadline, so it will not run; redrive it, or set a lower cost or a later deadline")
		case result.GetStatus() != admitv1.ScheduleResult_STATUS_SHED:
			o.done = append(o.done, id)
		case result.GetReason() == admitv1.Reason_REASON_NEVER_GRANTABLE:
			o.fail(id, "NEVER_GRANTABLE: the cost is more than a bucket can hold; lower it or raise the capacity")
		default:
			o.shed = append(o.shed, id)
		}
	}
	return r.settle(ctx, s, o, b)
}

func (r *relay) publish(ctx context.Context, s *session, p *poolRows) error {
	if len(p.events) == 0 || r.stopping() {
		return nil
	}
	call, cancel := r.callContext(ctx)
	defer cancel()
	resp, err := r.Admit.Events().Publish(call, &admitv1.PublishRequest{Pool: p.pool, Events: p.events})
	if err != nil {
		f := failureOf(err)
		first, _, named := item(f.field, len(p.events))
		switch {
		case named && f.limit == "memory": // the events before it are published, and those after it are read again
			return r.settle(ctx, s, outcome{done: p.eventIDs[:first:first], shed: p.eventIDs[first : first+1], noMemory: true}, nil)
		case f.reason == errinfo.PoolMoved: // later events wait for the first one's retry, and so stay in order
			return r.settle(ctx, s, outcome{shed: p.eventIDs[:1], moved: f.Message()}, nil)
		case f.rejected():
			return r.settle(ctx, s, blame(f, p.eventIDs, p.events), nil)
		}
		return fmt.Errorf("publish in pool %q: %w", p.pool, err)
	}
	if len(resp.GetResults()) != len(p.events) {
		return fmt.Errorf("admit returned %d results for %d events", len(resp.GetResults()), len(p.events))
	}
	var o outcome
	for i, result := range resp.GetResults() {
		if result.GetError() != nil {
			o.fail(p.eventIDs[i], itemText(result.GetError()))
		} else {
			o.done = append(o.done, p.eventIDs[i])
		}
	}
	return r.settle(ctx, s, o, nil)
}

func itemText(e *admitv1.ItemError) string { return e.GetReason() + ": " + e.GetMessage() }

// settle records an outcome in the table, the totals and the log.
func (r *relay) settle(ctx context.Context, s *session, o outcome, b *batch) error {
	if err := s.settle(ctx, o, b); err != nil {
		return err
	}
	r.failingSince = time.Time{}
	r.totals.Delivered += len(o.done)
	r.totals.SetAside += len(o.failed)
	if len(o.failed) > 0 {
		r.Log.Warn("rows set aside", "rows", len(o.failed), "first_id", o.failed[0], "error", o.errors[0])
	}
	if len(o.shed) > 0 && time.Since(r.loggedShed) > time.Minute {
		r.loggedShed = time.Now()
		r.Log.Warn("rows shed, retrying later", "rows", len(o.shed), "first_id", o.shed[0])
		if o.moved != "" {
			r.Log.Warn("rows wait for a relay to the new cluster", "error", o.moved)
		}
	}
	return nil
}
