package admission

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
)

// Restore builds a state from an image's header and rows, in the order of
// Image.Rows or Image.Stream: it keeps no *DueEntryRow. Rows that do not fit together are an error.
func Restore(h Header, rows iter.Seq2[Row, error]) (*State, error) {
	r := &restorer{
		State:   NewAt(h.FeatureLevel),
		tenants: map[uint64]*tenant{},
		retries: map[RetryPolicy]*RetryPolicy{}, cadences: map[CadencePolicy]*CadencePolicy{},
		poolOf: map[string]PoolRow{}, names: map[queueName]*queue{},
	}
	r.index, r.t, r.w, r.leaseOffset, r.epoch = h.Index, h.T, h.W, h.LeaseOffset, h.Epoch
	r.grants, r.seq, r.revision, r.appliedAt = h.Grants, h.Seq, h.Revision, h.AppliedAt
	for row, err := range rows {
		if err != nil {
			return nil, err
		}
		if err := r.add(row); err != nil {
			return nil, fmt.Errorf("restore %T: %w", row, err)
		}
	}
	if err := r.buildPools(); err != nil {
		return nil, err
	}
	if err := r.buildIndexes(); err != nil {
		return nil, err
	}
	r.pools.nums = h.Pools
	return r.State, nil
}

// restorer builds a state row by row.
type restorer struct {
	*State
	built   bool
	poolOf  map[string]PoolRow
	tenants map[uint64]*tenant
	flows   []*flow
	ready   []*queueRow
	ended   []*endedRow
	request []pendingRequest
	dones   []*doneRow
	retries map[RetryPolicy]*RetryPolicy
	// cadences are shared like retries.
	cadences map[CadencePolicy]*CadencePolicy
	// names stand for the queues of entries that are in none.
	names map[queueName]*queue
}

func (r *restorer) add(row Row) error {
	switch row := row.(type) {
	case PolicyRow:
		r.policy, r.draining, r.appliedBy = row.Policy, row.Draining, row.AppliedBy
		return nil
	case RevisionRow:
		r.revisions = append(r.revisions, row)
		return nil
	case PoolRow:
		r.poolOf[row.Name] = row
		return nil
	}
	if err := r.buildPools(); err != nil {
		return err
	}
	switch row := row.(type) {
	case PutRow:
		return r.addPutRow(row)
	case KeyRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.buckets.RestoreKey(limit.KeyRow(row)) })
	case TenantRow:
		return r.addTenant(row)
	case FlowRow:
		return r.addFlow(row)
	case PausedGroupRow:
		return r.addPausedGroup(row)
	case QueueRow:
		return r.addQueue(row)
	case DueEntryRow:
		return r.addEntry(&row)
	case *DueEntryRow:
		return r.addEntry(row)
	case PermitRow:
		return r.addPermit(row)
	case PartRow:
		return r.addPart(row)
	case LayerRow:
		return r.addLayer(row)
	case WaiterRow:
		return r.addWaiter(row)
	case EndedRow:
		return r.addEnded(row)
	case RequestRow:
		return r.addRequest(row)
	case DoneRow:
		return r.addDone(row)
	case ReceiptRow:
		return r.addReceipt(row)
	case StreamRow, EventRow, ConsumerRow, OpenPauseRow:
		return r.addStreamRow(row)
	}
	return fmt.Errorf("unknown row")
}

// buildPools makes the pools once the policy and every PoolRow are known.
func (r *restorer) buildPools() error {
	if r.built {
		return nil
	}
	r.built = true
	if bad := r.policy.Validate(); len(bad) > 0 {
		return fmt.Errorf("policy: %s: %s", bad[0].Field, bad[0].Message)
	}
	for _, name := range r.poolNames() {
		row, ok := r.poolOf[name]
		if !ok {
			return fmt.Errorf("no row for pool %q", name)
		}
		p := newPool(name, row.Num, r.featureLevel)
		r.addPool(p)
		r.configurePool(p)
		if err := p.restore(r.effectivePolicy(p), row, r.moment()); err != nil {
			return fmt.Errorf("pool %q: %w", name, err)
		}
	}
	return nil
}

// restore fills a pool that was just configured from its row.
func (p *pool) restore(cfg *PoolPolicy, row PoolRow, at limit.Moment) error {
	if len(row.Lanes) != len(p.lanes) || len(row.Fronts) > len(p.fronts) {
		return fmt.Errorf("lanes or buckets are not those of the policy")
	}
	buckets := limit.SetRow{Generation: row.BucketIDs, Pool: row.Buckets, Tenant: row.Fair, Keyed: row.Keyed, Calendars: row.Calendars}
	if err := p.buckets.Restore(buckets, at); err != nil {
		return err
	}
	p.skipped, p.swept, p.expired = row.Skipped, row.Swept, row.Expired
	for i, lr := range row.Lanes {
		l := p.lanes[i]
		l.paused, l.yielding, l.clocks = lr.Paused, lr.Yielding, lr.Clocks
		l.track.restore(TrackRow{Floors: lr.Floors, Tops: lr.Tops, Shifts: lr.Shifts, Offsets: lr.Offsets, Steps: lr.Steps})
	}
	for _, tr := range row.Tracks {
		if p.lane(tr.Lane) == nil {
			return fmt.Errorf("track %q of unknown lane %q", tr.Category, tr.Lane)
		}
		p.lane(tr.Lane).addTrack(tr.Category).restore(tr)
	}
	p.indexTracks()
	for i, front := range row.Fronts {
		p.fronts[i].FrontRow = front
	}
	p.newTenants.Restore(row.NewTenants)
	p.resolveConfigs(cfg) // the plans must follow the restored buckets
	return nil
}

func (r *restorer) pool(name string) (*pool, error) {
	if p := r.pools.byName(name); p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("unknown pool %q", name)
}

// inPool runs add on a pool, and names the pool in its error.
func (r *restorer) inPool(name string, add func(*pool) error) error {
	p, err := r.pool(name)
	if err != nil {
		return err
	}
	if err := add(p); err != nil {
		return fmt.Errorf("pool %q: %w", name, err)
	}
	return nil
}

func (r *restorer) addLayer(row LayerRow) error {
	return r.inPool(row.Pool, func(p *pool) error {
		view := p.buckets.View(r.t)
		if t := r.tenants[row.Tenant]; t != nil {
			view = t.buckets(r.t)
		}
		return view.RestoreLayer(limit.LayerRow(row))
	})
}

func (r *restorer) addReceipt(row ReceiptRow) error {
	p, err := r.pool(row.Pool)
	if err == nil {
		p.seen.AddReceipt(&idempotency.Receipt{
			Tenant: row.Tenant, Key: row.Key, Digest: row.Digest, Statuses: string(row.Statuses), At: row.At, Seq: row.Seq,
		})
	}
	return err
}

func (r *restorer) addPutRow(row PutRow) error {
	p, err := r.pool(row.Pool)
	if err == nil {
		r.addOverride(&overrideRow{p, row.Tenant})
	}
	return err
}

func (r *restorer) addTenant(row TenantRow) error {
	p, err := r.pool(row.Pool)
	if err != nil {
		return err
	}
	account, err := p.buckets.RestoreAccount(row.Num, row.Buckets)
	if err != nil {
		return fmt.Errorf("tenant %q: %w", row.ID, err)
	}
	t := p.tenant(row.ID)
	r.insertTenant(t, &tenantRow{tenant: t, paused: row.Paused, idleAt: row.IdleAt, evictable: row.Spare, account: account}, row.Num)
	t.indexIdle()
	r.tenants[row.Num] = t
	return nil
}

func (r *restorer) flow(tenant uint64, lane, track string) (*flow, error) {
	t := r.tenants[tenant]
	if t == nil {
		return nil, fmt.Errorf("unknown tenant %d", tenant)
	}
	l := t.pool.lane(lane)
	if l == nil {
		return nil, fmt.Errorf("unknown lane %q", lane)
	}
	if l.trackOf(track).category != track {
		return nil, fmt.Errorf("unknown track %q of lane %q", track, lane)
	}
	return t.flowOn(l.trackOf(track)), nil
}

// known is demand for rows that come after the demands.
func (r *restorer) known(tenant uint64, lane, track string) (*flow, error) {
	f, err := r.flow(tenant, lane, track)
	if err == nil && f.row == nil {
		err = fmt.Errorf("tenant %d has no demand in lane %q", tenant, lane)
	}
	return f, err
}

func (r *restorer) addFlow(row FlowRow) error {
	f, err := r.flow(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	own := &flowRow{
		flow: f, tags: row.Tags, rems: row.Rems, weight: max(row.Weight, 1), backlog: row.Backlog, reported: row.Reported,
		lingers: row.Lingers, uncappedAt: row.UncappedAt, laneTags: row.Totals,
		credit: row.Credit, estimate: row.Estimate, marks: restoreMarks(row.Marks),
	}
	for src, at := range row.Seats {
		own.sources[src] = sourceState{queueState(at.Seat), at.Key, at.Seq, at.WakeAt}
		if queueState(at.Seat).reason() >= reasonCount {
			return fmt.Errorf("unknown seat %d", at.Seat)
		}
	}
	r.fair.addFlow(f, own)
	if own.reported != 0 {
		f.tenant.pool.reports.Set(reportEnd{own.reported, f})
		f.tenant.reports++
	}
	if own.lingers != 0 {
		f.tenant.pool.lingering.Set(lingerEnd{own.lingers, f})
	}
	r.flows = append(r.flows, f)
	return nil
}

func (r *restorer) addPausedGroup(row PausedGroupRow) error {
	t := r.tenants[row.Tenant]
	if t == nil || row.Group == "" {
		return fmt.Errorf("group %q of tenant %d, which is unknown or has no such", row.Group, row.Tenant)
	}
	r.due.insertPausedGroup(pausedGroup{t, row.Group})
	return nil
}

func (r *restorer) addQueue(row QueueRow) error {
	f, err := r.known(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	q := r.due.queueOf(queueName{f, row.Route, row.Group})
	q.row = &queueRow{queue: q, turn: row.Turn, countedTo: place{row.RipeFirst, row.RipeSeq}}
	r.due.dueQueues.Set(q.row.item())
	r.ready = append(r.ready, q.row)
	return nil
}

func (r *restorer) addEntry(row *DueEntryRow) error {
	f, err := r.known(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	e := &dueEntry{
		state: entryState(row.State), delayed: row.Delayed, relative: row.Relative, unstarted: row.Unstarted, throttles: row.Throttles,
		attempts: row.Attempts, maxAttempts: row.Retry.MaxAttempts,
		givenAttempts: row.GivenAttempts, given: row.Given,
		key: row.Key, category: row.Category, dedupe: row.Dedupe,
		due: row.Due, first: row.First, seq: row.Seq,
		claim: permitKey{row.ClaimIndex, row.ClaimPosition},
	}
	e.occurrence, e.recur = row.Letter, r.recurrence(row)
	e.extra = extraOf(terms{row.Cost, row.Costs, row.DeadlineAt, row.DeadlineIn})
	if len(row.History) > 0 {
		e.extra = &entryExtra{row.History, row.DiedAt, row.BuriedAt, row.Redriven, row.CameDue, nil, e.terms()}
	} else if e.state == entryDead {
		return fmt.Errorf("entry %q is dead without a failed attempt", row.Key)
	}
	if row.Rerun.Key != "" {
		e.setRerun(row.Rerun, row.RerunDue)
	}
	e.retry = r.retry(row.Retry)
	key := queueName{f, row.Route, row.Group}
	if e.state != entryQueued {
		e.queue = r.named(key)
		r.due.insertEntry(e)
		return nil
	}
	e.queue = r.due.queueOf(key)
	r.due.insertEntry(e)
	r.due.link(e)
	return nil
}

// named returns one shared queue, which is not there, for all entries that only
// name it.
func (r *restorer) named(key queueName) *queue {
	if r.names[key] == nil {
		r.names[key] = &queue{route: &route{flow: key.flow, name: key.route}, group: key.group}
	}
	return r.names[key]
}

// recurrence returns how the entry comes back.
func (r *restorer) recurrence(row *DueEntryRow) *recurrence {
	if row.Every == 0 && row.Cadence.Name == "" {
		return nil
	}
	rec := &recurrence{every: row.Every, behind: row.Behind, resume: row.Resume, misses: row.Misses}
	if row.Cadence.Name != "" {
		if r.cadences[row.Cadence] == nil {
			r.cadences[row.Cadence] = new(row.Cadence)
		}
		rec.cadence = r.cadences[row.Cadence]
	}
	return rec
}

// retry returns one shared policy for all entries with equal ones.
func (r *restorer) retry(p RetryPolicy) *RetryPolicy {
	p.MaxAttempts = 0 // each entry has its own
	if r.retries[p] == nil {
		r.retries[p] = new(p)
	}
	return r.retries[p]
}

func (r *restorer) addPermit(row PermitRow) error {
	f, err := r.known(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	p := &permitRow{
		cancelled: row.Cancelled, generation: row.BucketIDs, token: row.Token, fence: row.Fence, flow: f,
		granted: row.Granted, expires: row.Expires, ttl: row.TTL, entry: row.Entry, occurrence: row.Letter, worker: row.Worker, node: row.Node,
		lock: row.LockKey, job: row.DedupeKey, uncounted: row.Uncounted, borrowed: row.Borrowed, batch: row.Batch,
		shareAsked: row.Wanted, Usage: limit.Usage{Cost: row.Cost, Category: row.Category, Costs: row.Costs, Keys: row.Keys}, billed: row.Billed, billedUnit: row.BilledIn,
	}
	if p.entry != "" && !p.cancelled && r.due.claimed(permitRef{permit: p}) == nil {
		return fmt.Errorf("claims unknown entry %q", p.entry)
	}
	r.insertPermit(p)
	return nil
}

func (r *restorer) addPart(row PartRow) error {
	part := &partRow{
		cancelled: row.Cancelled, token: row.Token, fence: row.Fence, entry: row.Entry, occurrence: row.Letter,
		permit: permitKey{row.Token.Index, row.Permit},
	}
	p := r.permits.get(part.permit)
	if p == nil || !p.batch {
		return fmt.Errorf("no batch at position %d", row.Permit)
	}
	if !part.cancelled && r.due.claimed(permitRef{p, part}) == nil {
		return fmt.Errorf("claims unknown entry %q", part.entry)
	}
	r.permits.parts.Set(partItem{part.token.key(), part})
	return nil
}

func (r *restorer) addWaiter(row WaiterRow) error {
	f, err := r.known(row.Tenant, row.Lane, row.Track)
	if err != nil {
		return err
	}
	w := &waiter{
		key: row.Key, seq: row.Seq, flow: f, Usage: limit.Usage{Cost: row.Cost, Category: row.Category, Costs: row.Costs, Keys: row.Keys},
		ttl: row.TTL, settle: row.Settle, rateOnly: row.RateOnly,
		requestID: row.RequestID, digest: row.Digest, worker: row.Worker, nonce: row.Nonce, askedAt: row.AskedAt,
		lock: f.tenant.lockFor(row.LockKey), job: f.tenant.jobFor(row.DedupeKey), jobKey: row.DedupeKey,
	}
	r.insertWaiter(w, &waiterRow{waiter: w, until: row.Until, detached: row.DetachedUntil, parked: row.ParkedUntil})
	return nil
}

func (r *restorer) addDone(row DoneRow) error {
	p, err := r.pool(row.Pool)
	r.dones = append(r.dones, &doneRow{pool: p, name: jobName{row.Tenant, row.Key}, at: row.At, seq: row.Seq})
	return err
}

func (r *restorer) addEnded(row EndedRow) error {
	p, err := r.pool(row.Pool)
	r.ended = append(r.ended, &endedRow{token: row.Token, pool: p, tenant: row.Tenant, at: row.At, seq: row.Seq, expired: row.Expired})
	return err
}

// pendingRequest is a request ID that is added once all are read, in the order of their age.
type pendingRequest struct {
	pool *pool
	*idempotency.Request[grantRecord]
}

func (r *restorer) addRequest(row RequestRow) error {
	p, err := r.pool(row.Pool)
	r.request = append(r.request, pendingRequest{p, &idempotency.Request[grantRecord]{
		Tenant: row.Tenant, ID: row.ID, Digest: row.Digest, Result: grantRecord{row.Tokens, row.Fence}, At: row.At, Seq: row.Seq,
	}})
	return err
}

// buildIndexes makes what follows from the rows.
func (r *restorer) buildIndexes() error {
	// Those that keep no turn last: their routes are in a ring then.
	slices.SortFunc(r.ready, func(a, b *queueRow) int { return cmp.Compare(a.turn-1, b.turn-1) })
	for _, row := range r.ready {
		first, ok := row.firstIn(r.due.queued)
		if !ok {
			return fmt.Errorf("ready queue %q/%q has no entry in line", row.route.name, row.group)
		}
		row.head = first.at
		r.due.offer(row.queue)
	}
	//unordered: each queue is placed by itself
	for _, route := range r.due.routes.Unordered() {
		if route.ungrouped != nil {
			r.due.place(route.ungrouped)
		}
	}
	//unordered: each queue is placed by itself
	for _, q := range r.due.groupQueues.Unordered() {
		r.due.place(q)
	}
	r.fair.dirty = nil
	for _, f := range r.flows {
		f.dirty = false
		r.fair.restoreFlow(f)
	}
	slices.SortFunc(r.ended, func(a, b *endedRow) int { return cmp.Compare(a.seq, b.seq) })
	for _, e := range r.ended {
		r.permits.insertEnded(e)
	}
	slices.SortFunc(r.dones, func(a, b *doneRow) int { return cmp.Compare(a.seq, b.seq) })
	for _, d := range r.dones {
		r.insertDone(d)
	}
	slices.SortFunc(r.request, func(a, b pendingRequest) int { return cmp.Compare(a.Seq, b.Seq) })
	for _, q := range r.request {
		q.pool.seen.AddRequest(q.Request)
	}
	return nil
}

// restoreFlow gives a demand the seats and places that its row says.
func (s *scheduler) restoreFlow(f *flow) {
	for src, own := range f.row.sources {
		if own.state.queued() && source(src) < queuedSources {
			s.insertPosition(f, source(src))
		}
		if own.wakeAt != 0 {
			f.tenant.pool.wakeups(source(src)).Set(wakeup{own.wakeAt, f, source(src)})
		}
	}
	s.updateTotals(f)
}
