package admission

import (
	"fmt"
	"math/bits"
	"strconv"

	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file converts most exported rows back to the engine's internal form, and checks their references.

func (r *restorer) addLayer(row LayerRow) error {
	return r.inPool(row.Pool, func(p *pool) error {
		view := p.buckets.View(r.s.t)
		if t := r.tenants[row.Tenant]; t != nil {
			view = t.buckets(r.s.t)
		}
		return view.RestoreLayer(limit.LayerRow(row))
	})
}

func (r *restorer) addReceipt(row ReceiptRow) error {
	p, err := r.pool(row.Pool)
	switch {
	case err != nil:
	case row.Tenant != "":
		p.seen.AddReceipt(&idempotency.Receipt{Tenant: row.Tenant, Key: row.Key, At: row.At, Seq: row.Seq})
	default:
		p.seen.Schedules.Add(&idempotency.Request{
			ID: row.Key, Owner: row.Owner, Digest: row.Digest, Result: string(row.Statuses), At: row.At, Seq: row.Seq, RetryFor: row.RetryFor,
		})
	}
	return err
}

func (r *restorer) addPutRow(row PutRow) error {
	p, err := r.pool(row.Pool)
	if err == nil {
		r.s.addOverride(&overrideRow{p, row.Tenant})
	}
	return err
}

func (r *restorer) addTenant(row TenantRow) error {
	p, err := r.pool(row.Pool)
	if err != nil {
		return err
	}
	configs := p.edition(uint8(row.Edition))
	switch {
	case configs == nil:
		return fmt.Errorf("tenant %q: unknown edition %d", row.ID, row.Edition)
	case configs != p.configs:
		configs.tenants++
	default:
		configs = p.configsFor(row.ID) // a planRollout may not have reached it
	}
	account, err := configs.buckets.RestoreAccount(row.Num, row.Buckets)
	if err != nil {
		return fmt.Errorf("tenant %q: %w", row.ID, err)
	}
	t := &tenant{pool: p, id: row.ID, config: p.configWithTopUpsIn(configs, row.ID, row.Periods)}
	r.s.insertTenant(t, &tenantRow{
		tenant: t, paused: row.Paused, idleAt: row.IdleAt, evictable: row.Spare, claimsCapped: row.ClaimsCapped, account: account, periods: row.Periods,
		edition: uint8(row.Edition), awaitsMemory: row.AwaitsMemory,
	}, row.Num)
	for _, period := range row.Periods {
		t.pool.periodUse[period.Bucket]++
	}
	if row.AwaitsMemory {
		p.awaitingMemory.Set(t)
	}
	if row.Sweep.Running {
		r.s.setSweep(t, row.Sweep)
	}
	t.indexIdle()
	r.tenants[row.Num] = t
	return nil
}

func (r *restorer) addFlow(row FlowRow) error {
	f, err := r.flow(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	own := &flowRow{
		flow: f, tags: row.Tags, rems: row.Rems, weight: max(row.Weight, 1), backlog: row.Backlog, reportedUntil: row.Reported,
		lingersUntil: row.Lingers, uncappedAt: row.UncappedAt, laneTags: row.Totals,
		credit: row.Credit, estimate: row.Estimate, marks: restoreMarks(row.Marks),
		jobArrival: row.EntryArrival, passedOver: row.PassedOver, lease: restoreLease(row.Lease),
		repeated: repeatedWait{row.AskingSince, row.TimedOutAt},
	}
	for src, at := range row.Seats {
		own.sources[src] = sourceState{state: queueState(at.Seat), key: at.Key, seq: at.Seq, wakeAt: at.WakeAt}
		if queueState(at.Seat).reason() >= reasonCount {
			return fmt.Errorf("unknown queue state %d", at.Seat)
		}
	}
	own.sources[fromJobs].tokensDue, own.sources[fromWaiters].tokensDue = row.EntryTokensDue, row.WaiterTokensDue
	r.s.fair.addFlow(f, own)
	if own.reportedUntil != 0 {
		f.tenant.pool.reports.Set(flowTimer{own.reportedUntil, f})
		f.tenant.reports++
	}
	if own.lingersUntil != 0 {
		f.tenant.pool.lingering.Set(lingerEnd{own.lingersUntil, f})
	}
	r.flows = append(r.flows, f)
	return nil
}

func (r *restorer) addPausedGroup(row PausedGroupRow) error {
	t := r.tenants[row.Tenant]
	if t == nil || row.Group == "" {
		return fmt.Errorf("group %q of tenant %d, which is unknown or has no such", row.Group, row.Tenant)
	}
	r.s.due.insertPausedGroup(pausedGroup{t, row.Group})
	return nil
}

func (r *restorer) addQueue(row QueueRow) error {
	f, err := r.restoredFlow(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	if Reason(row.Parking.Reason) >= reasonCount {
		return fmt.Errorf("unknown reason %d", row.Parking.Reason)
	}
	if row.Lags && row.Group == "" {
		return fmt.Errorf("queue of route %q lags behind a group, but has none", row.Route)
	}
	q := r.s.due.queueOf(queueName{f, row.Route, row.Group, jobSize{row.SizeMeter, row.SizeLeast}, queueKeys{row.LockKey, row.Keys, row.Follows}})
	q.row = &queueRow{
		queue: q, turn: row.Turn, countedTo: place{row.RipeFirst, row.RipeSeq}, parking: parking{row.RecheckAt, row.ParkedOn, row.Parking}, arrival: row.Arrival,
		freedAt: row.FreedAt, since: row.Since, paused: q.inPausedGroup() != row.Lags, ticket: row.Ticket,
	}
	r.s.due.dueQueues.Set(q.row.item())
	r.ready = append(r.ready, q.row)
	return nil
}

func (r *restorer) addJob(row *JobRow) error {
	f, err := r.restoredFlow(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	e := &dueJob{
		state: jobState(row.State), delayed: row.Delayed, relative: row.Relative, unstarted: row.Unstarted, throttles: row.Throttles,
		attempts: row.Attempts, maxAttempts: row.Retry.MaxAttempts, throttled: uint16(row.Throttled),
		givenAttempts: int16(row.GivenAttempts), given: row.Given, throttledEarlier: uint16(row.ThrottledEarlier),
		key: row.Key, category: row.Category, dedupe: row.Dedupe,
		due: row.Due, first: row.First, seq: row.Seq,
		claim: permitKey{row.ClaimIndex, row.ClaimPosition},
	}
	e.occurrence, e.recur = row.Letter, r.recurrence(row)
	if len(row.History) == 0 && e.state == jobDead {
		return fmt.Errorf("entry %q is dead without a failed attempt", row.Key)
	}
	e.extra = jobExtra{
		attempts: row.History, diedAt: row.DiedAt, deadSince: row.BuriedAt, redriven: row.Redriven, sentBack: row.SentBack,
		hurried: row.Hurried, named: namedBy(row.Named), delay: row.NamedDelay, firstDue: row.CameDue, orderSeq: row.OrderSeq,
		terms: terms{row.Cost, row.Costs, row.DeadlineAt, row.DeadlineIn, row.MaxHold, row.LockKey, row.Keys, row.Ordered},
	}.orPlain()
	if row.Rerun.Key != "" {
		e.extra = e.withRerun(rerun{row.Rerun, row.RerunDue, r.cadence(row.RerunCadence), row.RerunSeq})
	}
	e.retry = r.retry(row.Retry)
	if r.s.due.jobToWrite(f.tenant, e.key, e.occurrence) != nil || e.state < jobQueued || e.state > jobDead {
		return fmt.Errorf("entry %q is repeated, or has the unknown state %d", row.Key, row.State)
	}
	key := queueName{f, row.Route, row.Group, jobSize{row.SizeMeter, row.SizeLeast}, queueKeys{row.LockKey, row.Keys, row.Follows}}
	if row.UnreadKeys {
		key.keys.keys = row.QueueKeys
	}
	if e.state != jobQueued {
		e.queue = r.placeholderQueue(key)
		r.s.due.insertJob(e)
		return nil
	}
	e.queue = r.s.due.queueOf(key)
	r.s.due.insertJob(e)
	r.s.due.link(e)
	return nil
}

// placeholderQueue returns a shared placeholder queue, which is in no index. Claimed jobs and dead letters use it only for its
// name.
func (r *restorer) placeholderQueue(key queueName) *queue {
	if r.names[key] == nil {
		r.names[key] = key.placeholder()
	}
	return r.names[key]
}

// recurrence returns the job's recurrence, or nil.
func (r *restorer) recurrence(row *JobRow) *recurrence {
	if row.Every == 0 && row.Cadence.Name == "" {
		return nil
	}
	return &recurrence{
		every: row.Every, latest: row.CatchUpLatest, behind: row.Behind, resume: row.Resume, misses: row.Misses, repeated: row.Repeated,
		cadence: r.cadence(row.Cadence),
	}
}

// cadence interns a cadence, so that jobs share equal ones. It returns nil for one without a name.
func (r *restorer) cadence(c CadencePolicy) *CadencePolicy {
	if c.Name != "" && r.cadences[c] == nil {
		r.cadences[c] = new(c)
	}
	return r.cadences[c]
}

// retry interns a retry policy, so that jobs share equal ones.
func (r *restorer) retry(p RetryPolicy) *RetryPolicy {
	p.MaxAttempts = 0 // each job stores its own maximum
	if r.retries[p] == nil {
		r.retries[p] = new(p)
	}
	return r.retries[p]
}

func (r *restorer) addPermit(row PermitRow) error {
	f, err := r.restoredFlow(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	p := &permitRow{
		cancelled: row.Cancelled, receipt: row.Receipt, generation: row.BucketIDs, token: row.Token, fence: row.Fence, flow: f,
		granted: row.Granted, expires: row.Expires, ttl: row.TTL, job: row.Entry, occurrence: row.Letter, worker: row.Worker, node: row.Node,
		lock: row.LockKey, dedupeKey: row.DedupeKey, borrowed: row.Borrowed, batch: row.Batch,
		shareAsked: row.Wanted, Usage: limit.Usage{Cost: row.Cost, Category: row.Category, Costs: row.Costs, Keys: row.Keys, Only: row.Only, Slotless: row.Uncounted, RatePercent: row.RatePercent, Prepaid: row.Prepaid},
		billed: row.Billed, billedUnit: row.BilledIn, holdUntil: row.HoldUntil, overdue: row.Overdue, exclusive: row.Exclusive, lostSlot: row.LostSlot,
		ifLost: lossCosts{row.CostIfLost, row.CostsIfLost}, ledgerKeys: row.LedgerKeys,
	}
	if p.job != "" && !p.cancelled && r.s.due.claimed(permitRef{permit: p}) == nil {
		return fmt.Errorf("claims unknown entry %q", p.job)
	}
	if p.cancelled && p.job != "" {
		r.s.due.countCancelledRun(f.tenant, p.job, 1)
	}
	if row.Call != 0 {
		p.Role, p.call = limit.Rides, f.lane.restoredCall(&row)
	}
	r.s.insertPermit(p)
	return nil
}

func (r *restorer) addPart(row PartRow) error {
	part := &partRow{
		cancelled: row.Cancelled, receipt: row.Receipt, token: row.Token, fence: row.Fence, job: row.Entry, occurrence: row.Letter,
		permit: permitKey{row.Token.Index, row.Permit},
	}
	p := r.s.permits.get(part.permit)
	if p == nil || !p.batch {
		return fmt.Errorf("no batch at position %d", row.Permit)
	}
	if !part.cancelled && r.s.due.claimed(permitRef{p, part}) == nil {
		return fmt.Errorf("claims unknown entry %q", part.job)
	}
	if part.cancelled {
		r.s.due.countCancelledRun(p.flow.tenant, part.job, 1)
	}
	r.s.permits.parts.Set(partItem{part.token.key(), part})
	p.flow.tenant.chargePart(part.job, 1)
	return nil
}

func (r *restorer) addWaiter(row WaiterRow) error {
	f, err := r.restoredFlow(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	w := &waiter{
		key: row.Key, seq: row.Seq, flow: f, requestID: row.RequestID, digest: row.Digest, askedAt: row.AskedAt,
		lock: f.tenant.lockFor(row.LockKey), dedupe: f.tenant.dedupeKeyFor(row.DedupeKey),
		requestTerms: requestTerms{
			limit.Usage{Cost: row.Cost, Category: row.Category, Costs: row.Costs, Keys: row.Keys, Slotless: row.RateOnly, RatePercent: row.RatePercent, Prepaid: row.Prepaid},
			row.TTL, row.MaxHold, row.Nonce, row.Worker, row.LockKey, row.DedupeKey, row.Settle, row.ReleaseOptional,
			lossCosts{row.CostIfLost, row.CostsIfLost},
		},
	}
	r.s.insertWaiter(w, &waiterRow{
		waiter: w, until: row.Until, detachedUntil: row.DetachedUntil, parking: parking{until: row.ParkedUntil, key: row.ParkedOn, ParkingRow: row.Parking},
		freedAt: row.FreedAt, since: row.Since, ticket: row.Ticket,
	})
	return nil
}

func (r *restorer) addDone(row DoneRow) error {
	p, err := r.pool(row.Pool)
	r.dones = append(r.dones, &doneRow{pool: p, name: dedupeName{row.Tenant, row.Key}, at: row.At, seq: row.Seq})
	return err
}

func (r *restorer) addEnded(row EndedRow) error {
	p, err := r.pool(row.Pool)
	var settled Settlement
	if row.Settlement != nil {
		settled = *row.Settlement
	}
	e := r.s.permits.newEnded(row.Token, settled)
	e.pool, e.tenant, e.at, e.seq, e.expired, e.loss = p, row.Tenant, row.At, row.Seq, row.Expired, row.Loss
	r.ended = append(r.ended, &e)
	return err
}

// addRequest restores a request ID. It looks up live permits and batch parts, so their rows must come first.
func (r *restorer) addRequest(row RequestRow) error {
	p, err := r.pool(row.Pool)
	if err != nil {
		return err
	}
	var live []idempotency.Permit
	for _, token := range row.Tokens {
		if r.s.permits.lookup(token).permit != nil {
			live = append(live, token.requestTablePermit())
		}
	}
	p.seen.Grants.Add(&idempotency.Request{
		Tenant: row.Tenant, ID: row.ID, Owner: row.Owner, Digest: row.Digest, Result: string(grantRecord{tokens: row.Tokens, fence: row.Fence}.pack(nil)),
		At: row.At, Seq: row.Seq, RetryFor: row.RetryFor,
	}, live...)
	return nil
}

func restoreLease(r PollLeaseRow) reserve.Lease {
	var lacked limit.Mask
	for rest := r.Lacked; rest != 0; rest &= rest - 1 {
		lacked = lacked.Or(limit.MaskOf(bits.TrailingZeros32(rest)))
	}
	for digits := range r.LackedBeyond.All() {
		if i, err := strconv.Atoi(digits); err == nil {
			lacked = lacked.Or(limit.MaskOf(i))
		}
	}
	return reserve.Lease{Renewed: r.Renewed, Until: r.Until, Blocked: r.Blocked, Lacked: lacked, Slots: r.Slots, Spare: r.Spare, Polled: r.Polled}
}

func restoreMarks(amounts Amounts) (marks []mark) {
	for bucket, at := range amounts.All() {
		marks = append(marks, mark{bucket, at})
	}
	return marks
}

func (r *restorer) addStreamRow(row Row) error {
	switch row := row.(type) {
	case StreamRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.events.Restore(row.First, row.Gaps) })
	case EventRow:
		if _, err := r.s.streamOf(r.s.pools.names[row.Pool], row.Pool); err != nil {
			return err
		}
		return r.inPool(row.Pool, func(p *pool) error { return p.events.RestoreEvent(row.Event) })
	case ConsumerRow:
		p := r.s.pools.names[row.Pool]
		if p == nil || !p.events.Exists() {
			return fmt.Errorf("pool %q has no stream", row.Pool)
		}
		p.events.Commit(row.Consumer)
	case OpenPauseRow:
		log, err := r.s.streamOf(r.s.pools.names[row.Pool], row.Pool)
		if err != nil {
			return err
		}
		log.RestorePause(eventlog.Pause{Tenant: row.Tenant, Bucket: row.Bucket, Until: row.Until})
	}
	return nil
}
