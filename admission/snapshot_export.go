package admission

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/reserve"
)

// This file converts the engine's internal rows to the exported ones in snapshot_row.go and
// snapshot_row_permit.go.

func (p *pool) row() PoolRow {
	b := p.buckets.Row()
	r := PoolRow{
		Name: p.name, Num: p.num, Skipped: p.skipped, Swept: p.swept, Expired: p.expired, NewTenants: p.newTenants.Row(),
		BucketIDs: b.Generation, Buckets: b.Pool, Fair: b.Tenant, Keyed: b.Keyed, Calendars: b.Calendars, Sweep: p.sweep,
		RolloutFrom: cmp.Or(p.rolloutFrom, p.rollout.from), BusyPeriods: slices.Concat(p.busyPeriods), SealedAt: p.sealedAt, RequeueFrom: p.requeueFrom,
		Edition: uint32(p.configs.number), Removed: p.removed(), MinShares: p.exportShares(), Resumes: slices.Concat(p.resumes),
		Deletions: slices.Concat(p.deletions), RemovedKeys: slices.Concat(p.removedKeys), RemovedMeters: slices.Concat(p.removedMeters),
	}
	for _, l := range p.lanes {
		own := l.track.row()
		r.Lanes = append(r.Lanes, LaneRow{
			Name: l.name, Paused: l.paused, Yielding: l.yielding,
			Floors: own.Floors, Tops: own.Tops, Shifts: own.Shifts, Offsets: own.Offsets, Steps: own.Steps, Clocks: l.clocks,
			Lease: exportLease(l.lease), ShortCallAt: l.shortCallAt, FullCallsGo: l.fullCallsGo,
		})
		if p.featureLevel.has(protectWithinClass) {
			r.ClassFronts = append(r.ClassFronts, p.exportFronts(slices.Concat(l.fronts[:]...))...)
		}
		for _, tr := range l.tracks[1:] {
			r.Tracks = append(r.Tracks, tr.row())
		}
	}
	r.Fronts = p.exportFronts(p.legacy.fronts)
	return r
}

func (p *pool) exportFronts(fronts []front) (rows []FrontRow) {
	if p.fairness.Protect {
		for _, f := range fronts {
			rows = append(rows, f.FrontRow)
		}
	}
	return rows
}

func exportLease(l reserve.Lease) PollLeaseRow {
	var first uint32
	var beyond []string
	for i := range l.Lacked.Indexes() {
		if i < 32 {
			first |= 1 << i
		} else {
			beyond = append(beyond, strconv.Itoa(i))
		}
	}
	return PollLeaseRow{l.Renewed, l.Until, l.Blocked, first, l.Slots, l.Spare, l.Polled, NewNames(beyond)}
}

func (i tenantItem) export() TenantRow {
	t := i.row
	return TenantRow{
		Num: t.num, Pool: t.pool.name, ID: t.id, Paused: t.paused, IdleAt: t.idleAt, Spare: t.evictable, Buckets: t.account.Rows(), Periods: t.periods,
		Sweep: t.sweepRow(), ClaimsCapped: t.claimsCapped, AwaitsMemory: t.awaitsMemory, Edition: uint32(t.edition),
	}
}

func (i flowItem) export() FlowRow {
	row := i.row
	r := FlowRow{
		Tenant: row.tenant.num, Lane: row.lane.name, Tags: row.tags, Rems: row.rems, Weight: row.weight, Lingers: row.lingersUntil,
		Backlog: row.backlog, Reported: row.reportedUntil, UncappedAt: row.uncappedAt,
		Track: row.track.name, Totals: row.laneTags, Credit: row.credit, Estimate: row.estimate, Marks: exportMarks(row.marks),
		EntryArrival: row.jobArrival, PassedOver: row.passedOver, Lease: exportLease(row.lease),
		EntryTokensDue: row.sources[fromJobs].tokensDue, WaiterTokensDue: row.sources[fromWaiters].tokensDue,
		AskingSince: row.repeated.since, TimedOutAt: row.repeated.timedOutAt,
	}
	for src, at := range row.sources {
		r.Seats[src] = QueueStateRow{uint8(at.state), at.key, at.seq, at.wakeAt}
	}
	return r
}

func (im *Image) exportQueue(i queueItem) QueueRow {
	q := i.row
	_, groupPaused := im.pausedGroups.Get(pausedGroup{q.route.flow.tenant, q.group})
	return QueueRow{
		Tenant: q.route.flow.tenant.num, Lane: q.route.flow.lane.name, Route: q.route.name, Group: q.group,
		Turn: q.turn, RipeFirst: q.countedTo.first, RipeSeq: q.countedTo.seq, Track: q.route.flow.track.name,
		SizeMeter: q.size.meter, SizeLeast: q.size.least, Parking: q.parking.ParkingRow,
		LockKey: q.keys.lock, Keys: q.keys.keys, Follows: q.keys.follows, Arrival: q.arrival, RecheckAt: q.parking.until, ParkedOn: q.parking.key,
		FreedAt: q.freedAt, Since: q.since, Lags: q.paused != groupPaused, Ticket: q.ticket,
	}
}

func (g pausedGroup) export() PausedGroupRow { return PausedGroupRow{g.tenant.num, g.name} }

func (e *dueJob) export() JobRow {
	retry := *e.retry
	retry.MaxAttempts = e.maxAttempts
	row := JobRow{
		Tenant: e.flow().tenant.num, Key: e.key, Lane: e.flow().lane.name, Route: e.queue.route.name,
		Category: e.category, Group: e.queue.group, State: uint8(e.state), Delayed: e.delayed,
		Relative: e.relative, Given: e.given, GivenAttempts: int32(e.givenAttempts),
		Due: e.due, First: e.first, Seq: e.seq, Attempts: e.attempts, Unstarted: e.unstarted, Throttles: e.throttles, Retry: retry,
		ClaimIndex: e.claim.index, ClaimPosition: e.claim.position,
		Letter: e.occurrence, Dedupe: e.dedupe, Track: e.flow().track.name, SizeMeter: e.queue.size.meter, SizeLeast: e.queue.size.least,
		Follows: e.queue.keys.follows, Throttled: uint32(e.throttled), ThrottledEarlier: uint32(e.throttledEarlier),
	}
	if keys := e.queue.keys.keys; keys != e.terms().keys && e.state == jobQueued {
		row.UnreadKeys, row.QueueKeys = true, keys
	}
	if r := e.pendingRerun(); r != nil {
		row.Rerun, row.RerunDue, row.RerunSeq = r.spec, r.due, r.seq
		if r.cadence != nil {
			row.RerunCadence = *r.cadence
		}
	}
	if h := e.extra; h != nil {
		row.History, row.DiedAt, row.BuriedAt = h.attempts, h.diedAt, h.deadSince
		row.Redriven, row.SentBack, row.CameDue, row.OrderSeq = h.redriven, h.sentBack, h.firstDue, h.orderSeq
		row.Named, row.NamedDelay, row.Hurried = uint8(h.named), h.delay, h.hurried
		row.Cost, row.Costs, row.DeadlineAt, row.DeadlineIn = h.terms.cost, h.terms.costs, h.terms.deadlineAt, h.terms.deadlineIn
		row.LockKey, row.Keys, row.MaxHold, row.Ordered = h.terms.lock, h.terms.keys, h.terms.maxHold, h.terms.ordered
	}
	if r := e.recur; r != nil {
		row.Every, row.Behind, row.Resume, row.Misses, row.CatchUpLatest = r.every, r.behind, r.resume, r.misses, r.latest
		row.Repeated = r.repeated
		if r.cadence != nil {
			row.Cadence = *r.cadence
		}
	}
	return row
}

func (i permitItem) export() PermitRow {
	p := i.row
	row := PermitRow{
		Token: p.token, Fence: p.fence, Tenant: p.flow.tenant.num, Lane: p.flow.lane.name,
		Granted: p.granted, Expires: p.expires, TTL: p.ttl, Cost: p.Cost, BucketIDs: p.generation,
		Cancelled: p.cancelled, Receipt: p.receipt, Entry: p.job, Letter: p.occurrence, Worker: p.worker, Node: p.node,
		LockKey: p.lock, DedupeKey: p.dedupeKey, Uncounted: p.Slotless, Borrowed: p.borrowed, Batch: p.batch,
		Wanted: p.shareAsked, Track: p.flow.track.name, Category: p.Category, Costs: p.Costs, Keys: p.Keys, Only: p.Only, RatePercent: p.RatePercent,
		Billed: p.billed, BilledIn: p.billedUnit, HoldUntil: p.holdUntil, Overdue: p.overdue, Exclusive: p.exclusive, LostSlot: p.lostSlot,
		CostIfLost: p.ifLost.cost, CostsIfLost: p.ifLost.costs, LedgerKeys: p.ledgerKeys, Prepaid: p.Prepaid,
	}
	if p.call != nil {
		row.Call, row.CallCategory = p.call.fence, p.call.Category
	}
	return row
}

func (i partItem) export() PartRow {
	p := i.row
	return PartRow{Token: p.token, Fence: p.fence, Permit: p.permit.position, Entry: p.job, Letter: p.occurrence, Cancelled: p.cancelled, Receipt: p.receipt}
}

func (r *waiterRow) export() WaiterRow {
	n := r.need()
	return WaiterRow{
		Key: r.key, Seq: r.seq, Tenant: r.flow.tenant.num, Lane: r.flow.lane.name, Cost: r.Cost, TTL: r.ttl,
		LockKey: n.lock, DedupeKey: n.dedupeKey, RequestID: r.requestID, Digest: r.digest, RateOnly: r.Slotless,
		Settle: r.settle, Worker: r.worker, Nonce: r.nonce, AskedAt: r.askedAt, Until: r.until, DetachedUntil: r.detachedUntil,
		Track: r.flow.track.name, Category: r.Category, Costs: r.Costs, Keys: r.Keys, ParkedUntil: r.parking.until, Parking: r.parking.ParkingRow,
		MaxHold: r.maxHold, ParkedOn: r.parking.key, FreedAt: r.freedAt, Since: r.since, ReleaseOptional: r.releaseOptional, RatePercent: r.RatePercent,
		CostIfLost: r.ifLost.cost, CostsIfLost: r.ifLost.costs, Prepaid: r.Prepaid, Ticket: r.ticket,
	}
}

func (r *doneRow) export() DoneRow {
	return DoneRow{Pool: r.pool.name, Tenant: r.name.tenant, Key: r.name.key, At: r.at, Seq: r.seq}
}

func (i endedItem) export() EndedRow {
	e := i.row
	row := EndedRow{Token: e.token(), Pool: e.pool.name, Tenant: e.tenant, At: e.at, Seq: e.seq, Expired: e.expired, Loss: e.loss}
	if e.packed != "" {
		row.Settlement = new(e.settlement())
	}
	return row
}

func (p *poolImage) exportKeys(yield func(Row) bool) bool {
	return exportSeq(p.buckets.Keys, yield, func(r limit.KeyRow) KeyRow { return KeyRow(r) })
}

func (p *poolImage) exportLayers(yield func(Row) bool) bool {
	return exportSeq(p.buckets.Layers, yield, func(r limit.LayerRow) LayerRow { return LayerRow(r) })
}

func (p *poolImage) exportRequests(yield func(Row) bool) bool {
	return exportSeq(p.seen.Grants, yield, func(r idempotency.Request) RequestRow {
		granted := unpackGrant(r.Result)
		return RequestRow{
			Pool: p.name, Tenant: r.Tenant, ID: r.ID, Digest: r.Digest, Tokens: granted.tokens, Fence: granted.fence, At: r.At, Seq: r.Seq,
			Owner: r.Owner, RetryFor: r.RetryFor,
		}
	})
}

func (p *poolImage) exportReceipts(yield func(Row) bool) bool {
	return exportSeq(p.seen.Schedules, yield, func(r idempotency.Request) ReceiptRow {
		return ReceiptRow{
			Pool: p.name, Key: r.ID, Digest: r.Digest, Statuses: []byte(r.Result), At: r.At, Seq: r.Seq, Owner: r.Owner, RetryFor: r.RetryFor,
		}
	}) && exportSeq(p.seen.Receipts, yield, func(r idempotency.Receipt) ReceiptRow {
		return ReceiptRow{Pool: p.name, Tenant: r.Tenant, Key: r.Key, At: r.At, Seq: r.Seq}
	})
}

func (r *overrideRow) export() PutRow { return PutRow{Pool: r.pool.name, Tenant: r.tenant} }

func (tr *track) row() TrackRow {
	r := TrackRow{Lane: tr.lane.name, Category: tr.name, CategoryLease: exportLease(tr.categoryLease), ShortCallAt: tr.shortCallAt, FullCallsGo: tr.fullCallsGo}
	for k := range tr.classes {
		c := tr.classes[k].Row()
		r.Floors[k], r.Tops[k], r.Shifts[k], r.Offsets[k], r.Steps[k] = c.Floor, c.Top, c.Shift, c.Offset, c.Step
	}
	return r
}

func exportMarks(marks []mark) Amounts {
	if len(marks) == 0 {
		return ""
	}
	m := make(map[string]int64, len(marks))
	for _, own := range marks {
		m[own.bucket] = own.at
	}
	return NewAmounts(m)
}

// exportStream yields the rows of a pool's stream, and reports whether to continue.
func (p *poolImage) exportStream(yield func(Row) bool) bool {
	if p.events == nil {
		return true
	}
	return yield(StreamRow{p.name, p.events.First(), p.events.Gaps()}) &&
		exportSeq(p.events.Events, yield, func(e *Event) EventRow { return EventRow{p.name, *e} }) &&
		exportSeq(p.events.Consumers, yield, func(c Consumer) ConsumerRow { return ConsumerRow{p.name, c} }) &&
		exportSeq(p.events.Pauses, yield, func(o eventlog.Pause) OpenPauseRow { return OpenPauseRow{p.name, o.Tenant, o.Bucket, o.Until} })
}
