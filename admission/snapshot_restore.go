package admission

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/fairqueue"
	"github.com/admitd/admit/admission/internal/limit"
)

// Restore builds a state from an image's header and rows, in the order of Image.Rows or Image.Stream. It
// does not retain a *JobRow. It fails if it finds an inconsistency, such as an unknown pool.
func Restore(h Header, rows iter.Seq2[Row, error]) (*State, error) {
	r := &restorer{
		s:       NewAt(h.FeatureLevel),
		tenants: map[uint64]*tenant{},
		retries: map[RetryPolicy]*RetryPolicy{}, cadences: map[CadencePolicy]*CadencePolicy{},
		poolOf: map[string]PoolRow{}, names: map[queueName]*queue{},
	}
	r.s.index, r.s.t, r.s.w, r.s.leaseOffset, r.s.epoch = h.Index, h.T, h.W, h.LeaseOffset, h.Epoch
	r.s.grants, r.s.seq, r.s.revision, r.s.appliedAt = h.Grants, h.Seq, h.Revision, h.AppliedAt
	r.s.jumps, r.s.secret, r.s.memory.MemoryRow = h.Clock, h.Secret, h.Memory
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
	r.s.pools.nums = h.Pools
	r.s.memory.settle()
	return r.s, nil
}

// restorer builds a state row by row.
type restorer struct {
	s       *State
	built   bool
	poolOf  map[string]PoolRow
	tenants map[uint64]*tenant
	flows   []*flow
	ready   []*queueRow
	ended   []*endedRow
	dones   []*doneRow
	retries map[RetryPolicy]*RetryPolicy
	// cadences and retries intern the policies that jobs share.
	cadences map[CadencePolicy]*CadencePolicy
	// names holds the placeholder queues; see placeholderQueue.
	names map[queueName]*queue
}

func (r *restorer) add(row Row) error {
	switch row := row.(type) {
	case PolicyRow:
		r.s.policy, r.s.draining, r.s.appliedBy, r.s.moves = row.Policy, row.Draining, row.AppliedBy, row.Moves
		return nil
	case RevisionRow:
		r.s.revisions = append(r.s.revisions, row)
		return nil
	case PoolRow:
		r.poolOf[row.Name] = row
		return nil
	}
	if err := r.buildPools(); err != nil {
		return err
	}
	switch row := row.(type) {
	case EditionRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.restoreEdition(row) })
	case PutRow:
		return r.addPutRow(row)
	case KeyRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.buckets.RestoreKey(limit.KeyRow(row)) })
	case TurnRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.values.restore(row) })
	case TenantRow:
		return r.addTenant(row)
	case FlowRow:
		return r.addFlow(row)
	case PausedGroupRow:
		return r.addPausedGroup(row)
	case QueueRow:
		return r.addQueue(row)
	case JobRow:
		return r.addJob(&row)
	case *JobRow:
		return r.addJob(row)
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
	case UsageDayRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.usage.RestoreDay(row.Period) })
	case UsageRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.usage.RestoreRow(row.Key, row.Totals) })
	case UsageResetRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.usage.RestoreReset(row.Record) })
	case FinishedRow:
		return r.inPool(row.Pool, func(p *pool) error { return p.finished.Restore(row.Job) })
	}
	return fmt.Errorf("unknown row")
}

// buildPools creates the pools, once the policy and every PoolRow have been read.
func (r *restorer) buildPools() error {
	if r.built {
		return nil
	}
	r.built = true
	if bad := r.s.policy.Validate(); len(bad) > 0 {
		return fmt.Errorf("policy: %s: %s", bad[0].Field, bad[0].Message)
	}
	for _, name := range r.s.poolNames() {
		row, ok := r.poolOf[name]
		if !ok {
			return fmt.Errorf("no row for pool %q", name)
		}
		p := newPool(name, row.Num, r.s.featureLevel, r.s.due.jobs)
		r.s.addPool(p)
		r.s.configurePool(p)
		if err := p.restore(row, r.s.moment()); err != nil {
			return fmt.Errorf("pool %q: %w", name, err)
		}
		r.s.resolveCurrent(p, uint8(row.Edition)) // again, because the tenants' bucket settings derive from the restored buckets
		if row.Edition != 0 {
			p.rolloutFrom = row.RolloutFrom
		} else if err := r.s.resumeRollout(p, row.RolloutFrom); err != nil {
			return fmt.Errorf("pool %q: %w", name, err)
		}
	}
	return nil
}

// restore fills a pool that was just configured from its row.
func (p *pool) restore(row PoolRow, at limit.Moment) error {
	perClass := p.buckets.Len(ScopePool)
	perLane := perClass * int(classCount)
	if len(row.Lanes) != len(p.lanes) || len(row.Fronts) > len(p.legacy.fronts) || len(row.ClassFronts) > len(p.lanes)*perLane {
		return fmt.Errorf("lanes or buckets are not those of the policy")
	}
	buckets := limit.SetRow{Generation: row.BucketIDs, Pool: row.Buckets, Tenant: row.Fair, Keyed: row.Keyed, Calendars: row.Calendars}
	if err := p.buckets.Restore(buckets, at); err != nil {
		return err
	}
	p.skipped, p.swept, p.expired, p.sweep = row.Skipped, row.Swept, row.Expired, row.Sweep
	p.busyPeriods, p.sealedAt = append(busyPeriods(nil), row.BusyPeriods...), row.SealedAt
	p.requeueFrom = row.RequeueFrom
	if row.Removed {
		p.move = MoveDeleting
	}
	p.resumes = slices.Concat(row.Resumes)
	p.deletions, p.removedKeys, p.removedMeters = slices.Concat(row.Deletions), slices.Concat(row.RemovedKeys), slices.Concat(row.RemovedMeters)
	for i, lr := range row.Lanes {
		l := p.lanes[i]
		l.paused, l.yielding, l.clocks, l.lease = lr.Paused, lr.Yielding, lr.Clocks, restoreLease(lr.Lease)
		l.track.restore(TrackRow{Floors: lr.Floors, Tops: lr.Tops, Shifts: lr.Shifts, Offsets: lr.Offsets, Steps: lr.Steps, ShortCallAt: lr.ShortCallAt, FullCallsGo: lr.FullCallsGo})
	}
	for _, tr := range row.Tracks {
		if p.lane(tr.Lane) == nil {
			return fmt.Errorf("track %q of unknown lane %q", tr.Category, tr.Lane)
		}
		p.lane(tr.Lane).addTrack(tr.Category).restore(tr)
	}
	p.indexTracks()
	for i, front := range row.Fronts {
		p.legacy.fronts[i].FrontRow = front
	}
	for i, front := range row.ClassFronts {
		p.lanes[i/perLane].fronts[i%perLane/perClass][i%perClass].FrontRow = front
	}
	if err := p.restoreShares(row.MinShares); err != nil {
		return err
	}
	return p.newTenants.Restore(row.NewTenants)
}

func (tr *track) restore(r TrackRow) {
	tr.categoryLease, tr.shortCallAt, tr.fullCallsGo = restoreLease(r.CategoryLease), r.ShortCallAt, r.FullCallsGo
	for k := range tr.classes {
		tr.classes[k].Restore(fairqueue.Row{Floor: r.Floors[k], Top: r.Tops[k], Shift: r.Shifts[k], Offset: r.Offsets[k], Step: r.Steps[k]})
	}
}

func (r *restorer) pool(name string) (*pool, error) {
	if p := r.s.pools.names[name]; p != nil {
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

func (r *restorer) flow(tenant uint64, lane, track string) (*flow, error) {
	t := r.tenants[tenant]
	if t == nil {
		return nil, fmt.Errorf("unknown tenant %d", tenant)
	}
	l := t.pool.lane(lane)
	if l == nil {
		return nil, fmt.Errorf("unknown lane %q", lane)
	}
	if l.trackNamed(track).name != track {
		return nil, fmt.Errorf("unknown track %q of lane %q", track, lane)
	}
	return t.flowOn(l.trackNamed(track)), nil
}

// restoredFlow is like flow, but fails unless the flow's FlowRow has been read.
func (r *restorer) restoredFlow(tenant uint64, lane, track string) (*flow, error) {
	f, err := r.flow(tenant, lane, track)
	if err == nil && f.row == nil {
		err = fmt.Errorf("tenant %d has no flow in lane %q", tenant, lane)
	}
	return f, err
}

// buildIndexes rebuilds the indexes from the rows.
func (r *restorer) buildIndexes() error {
	// Sort by turn, to rebuild each flow's round-robin order of routes. A turn of 0 wraps around and sorts last,
	// by which time another queue of the same route has put that route in the order.
	slices.SortFunc(r.ready, func(a, b *queueRow) int { return cmp.Compare(a.turn-1, b.turn-1) })
	for _, row := range r.ready {
		first, ok := r.s.due.firstQueued(row.queue)
		if !ok {
			return fmt.Errorf("ready queue %q/%q has no queued entry", row.route.name, row.group)
		}
		row.head = first.at
		row.setFirst(r.s.due.jobs.job(first.ref))
		r.s.due.listInGroup(row.queue, true)
		r.s.due.offer(row.queue)
	}
	//unordered: each queue is placed by itself
	for _, route := range r.s.due.routes.Unordered() {
		if route.plain != nil {
			r.s.due.place(route.plain)
		}
	}
	//unordered: each queue is placed by itself
	for _, q := range r.s.due.otherQueues.Unordered() {
		r.s.due.place(q)
	}
	for _, p := range r.s.pools.list {
		if slices.ContainsFunc(p.outgoing, func(c *tenantConfigs) bool { return c.tenants == 0 }) {
			return fmt.Errorf("pool %q: no tenant has one of its earlier editions", p.name)
		}
		r.s.countReserved(p)
		p.values.endRestore()
		if p.usage.Enabled() {
			p.usage.EndRestore()
		}
	}
	collection.Scan(r.s.permits.live, func(p permitItem) bool {
		if p.row.batch { // a batch was restored before its parts, which these indexes need
			r.s.permits.indexHolder(p.row, true)
			r.s.permits.indexStopping(p.row)
		}
		return true
	})
	for _, p := range r.s.pools.list {
		p.orderLanes()
	}
	r.s.fair.dirty = nil
	for _, f := range r.flows {
		f.dirty = false
		r.s.fair.restoreFlow(f)
	}
	slices.SortFunc(r.ended, func(a, b *endedRow) int { return cmp.Compare(a.seq, b.seq) })
	for _, e := range r.ended {
		r.s.permits.insertEnded(e)
	}
	slices.SortFunc(r.dones, func(a, b *doneRow) int { return cmp.Compare(a.seq, b.seq) })
	for _, d := range r.dones {
		r.s.insertDone(d)
	}
	return nil
}

// restoreFlow adds a flow to the fair queue and the wakeup indexes, as its row records.
func (s *scheduler) restoreFlow(f *flow) {
	for src, own := range f.row.sources {
		if own.state.queued() && source(src) < queuedSources {
			s.insertPosition(f, source(src))
		}
		if own.wakeAt != 0 {
			f.tenant.pool.wakeupsOf(source(src)).Set(wakeup{own.wakeAt, f, source(src)})
		}
	}
	s.updateTotals(f)
}
