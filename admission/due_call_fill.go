package admission

import "github.com/admitd/admit/admission/internal/limit"

// This file lets a tenant that has reached its cap go on filling its seat in a shared call; see permit_seat.go.
//
// In plain fair order it would leave its queue after one job, and ten tenants with a max_active of 1 would all ride in
// the same call, however many could run. If each filled a whole call instead, a small tenant would wait for one call of
// every large one. So the tenants with due jobs divide the room of the calls that run or could start. With 10 calls of
// 100 jobs, each of 10 tenants gets a call, and each of 200 gets 5 jobs. Room that is left at the end goes to the same tenants.

// openSeat is the seat with which a tenant reached its cap. at is where it was in the fair order.
type openSeat struct {
	at   headAt
	call *call
}

// fillSeat runs after a job has been served from head h. If that took its tenant's last slot for a seat, the jobs behind it
// get the tenant's share of the room.
func (d *dispatch) fillSeat(h *head) {
	f, c := h.Flow, d.lastCall
	if c == nil || c.seats[f.tenant] != 1 || !f.has(fromJobs) || f.capReason() == ReasonNone {
		return
	}
	seat := openSeat{h.headAt, c}
	d.ride(seat, seat.share(d.s.t))
	d.openSeats = append(d.openSeats, seat)
}

// share returns how many jobs the seat gets in its tenant's turn, including the first.
func (seat openSeat) share(now Instant) int64 {
	l := seat.call.flow.lane
	startable := min(l.usableSlots(seat.at.class()), MaxSlots)
	for b := range l.buckets(now).Buckets(limit.PoolScope, &seat.call.Usage) {
		startable = min(startable, b.Available()-l.leave(&b))
	}
	tenants := int64(l.positions[entitled] + l.positions[borrowing])
	for _, tr := range l.busy {
		tenants += tr.held[TenantCap].jobs + tr.held[LaneCap].jobs
	}
	room := (l.claims + max(startable, 0)) * l.batch.Size
	return 1 + (room-1)/max(tenants, 1)
}

// fillLeftRoom runs when no queued work can be served. It gives the room in a call to the first tenant that could have
// used more of it, and reports whether there was one.
func (d *dispatch) fillLeftRoom() bool {
	for len(d.openSeats) > 0 {
		seat := d.openSeats[0]
		d.openSeats = d.openSeats[1:]
		if size := seat.call.flow.lane.batch.Size; int64(seat.call.riders.Len()) < size && seat.at.Flow.has(fromJobs) {
			seat.at.turn = seat.at.Flow.track.turn(seat.at.class()) // a min_share may have moved the lane since
			d.ride(seat, size)
			return true
		}
	}
	return false
}

// ride serves the flow's jobs in the seat's call, until the seat has that many.
func (d *dispatch) ride(seat openSeat, jobs int64) {
	f, c := seat.at.Flow, seat.call
	if c.seats[f.tenant] >= jobs {
		return
	}
	d.recountSeat(f, -1) // so that the following jobs meet the limits that the first one met
	for c.seats[f.tenant] < jobs && d.rideNext(seat.at, c) {
	}
	d.recountSeat(f, 1)
}

func (d *dispatch) recountSeat(f *flow, n int64) {
	f.tenant.countSeats(f.lane, n)
	d.s.fair.requeueServed(f.tenant)
	d.reorderPending(f.tenant)
}

// rideNext serves the flow's next job in call c, or parks it, as if it were at that place in the fair order. It reports
// false if the job has to wait, or cannot join the call.
func (d *dispatch) rideNext(at headAt, c *call) bool {
	f := at.Flow
	d.parkHeld()
	q := d.pollFilling(f)
	if q == nil || q.callFor(f) != c || !f.row.sources[fromJobs].state.queued() || d.skipIfUnservable(f) {
		return false
	}
	h, sums := at.head(d.s.t), d.s.fair.newSums()
	usage := h.usage
	h.usage.Role = limit.Rides
	d.s.examine(&h, new(d.s.fair.passed.before(at.rank)), sums, d.s.t)
	switch {
	case !d.s.fair.stillHead(&at, sums):
		return false
	case h.misfit && d.parked < parkLimit:
		d.park(f, fromJobs)
	case h.ready():
		d.serveDue(f, &usage)
		d.spend(&d.budget.claims, f)
	default:
		return false
	}
	return true
}
