package admission

import "github.com/admitd/admit/admission/internal/limit"

// This file lets a lane have both a min_share and leave_tokens. A flood of urgent work keeps the bucket below the reserve,
// so the lane can get its share only from there. But the reserve must still be full for a lone urgent job. So an owed lane
// goes only as deep as the work that it shares the bucket with, and spends there only the credit that it has earned there.

// oweReserves adds the buckets in which the lane may go below its reserve, if it is owed. A concurrent bucket has no credit,
// so there the lane is owed until it holds its share.
func (l *lane) oweReserves(o *owing) {
	m, p := l.minShare, l.pool
	if !p.featureLevel.has(shareReserves) {
		return
	}
	for b := range p.buckets.View(m.since).All(limit.PoolScope) {
		switch {
		case l.reserved(&b) == 0:
		case !b.Concurrent():
			if m.depth[b.Index()] > 0 && m.scarce.Has(&b) && !o.overdrawn.Has(&b) {
				o.reserves.Add(&b)
			}
		case 100*l.holds(&b) < m.percent*b.Capacity():
			if o.slots {
				o.reserves.Add(&b)
			}
		case b.Available() <= l.reserved(&b):
			o.overdrawn.Add(&b)
		}
	}
}

// holds returns the tokens that the lane's permits hold of a concurrent POOL bucket or all_tenants value.
func (l *lane) holds(b *limit.Bucket) int64 {
	return b.HeldBefore(turnAt(l.rank+1, entitled)) - b.HeldBefore(turnAt(l.rank, entitled))
}

// leaveWhenOwed is leave for a bucket among the lane's owing.reserves. In a concurrent bucket, what the higher lanes hold
// counts as their reserve. That does not change while tokens are set aside for the lane, as the bucket's level does.
func (l *lane) leaveWhenOwed(b *limit.Bucket) int64 {
	if !b.Concurrent() {
		return max(l.reserved(b)-l.minShare.depth[b.Index()], 0)
	}
	leave, unused := l.reserved(b), l.reserved(b)
	for _, above := range l.pool.lanes[:l.rank] {
		unused -= above.holds(b)
		leave = min(leave, max(unused, above.reserved(b)))
	}
	return leave
}

// noteDepth records, for a lane with a min_share, that a track has taken tokens of a POOL rate.
func (l *lane) noteDepth(by *track, b *limit.Bucket) {
	if by.lane == l || by.goesFirst() || !l.pool.featureLevel.has(shareReserves) {
		return
	}
	m, i, depth := l.minShare, b.Index(), int64(0)
	if reserved := l.reserved(b); reserved > 0 && b.Available() < reserved {
		depth = max(reserved-by.lane.reserved(b), 0)
	}
	if depth > m.depth[i] {
		m.tokenCredit[i] = min(m.tokenCredit[i], 0)
	}
	m.depth[i] = depth
}

// needsReserves returns the buckets in which the head fits only because its lane is owed their reserve. They are still scarce.
func (h *head) needsReserves(now Instant) (needs limit.Mask) {
	l := h.Flow.lane
	if l.minShare == nil || !l.minShare.owed.reserves.Any() {
		return needs
	}
	for b := range l.buckets(now).Buckets(limit.PoolScope, &h.usage) {
		if b.Charge() > 0 && l.minShare.owed.reserves.Has(&b) && !b.Gives(b.Charge(), l.reserved(&b)) {
			needs.Add(&b)
		}
	}
	return needs
}
