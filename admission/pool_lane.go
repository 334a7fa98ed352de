package admission

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/reserve"
)

// lane is a priority class of a pool. The pointer is stable across policy changes, but its rank can change.
type lane struct {
	pool        *pool
	name        string
	rank        int
	place       int       // its last index in pool.order
	minShare    *minShare // nil without a min_share
	leaveTokens []int64   // for each POOL bucket
	cycleLimit  int64     // tenant_cycle_limit, or 0 for no limit
	batch       BatchPolicy
	paused      bool
	draining    bool  // see poolConfig.draining
	claims      int64 // slots held by claimed jobs
	permits     int64 // including those that hold no slot
	jobs        int64 // including dead letters
	waiters     int64
	holders     [classCount]holders
	// classSlots sums tenant.slotsIn. Only reads use it.
	classSlots [classCount]int64
	grants     [classCount]int64 // only for reads; see flow.grantsElsewhere

	// accountThrottling means that a job whose 429 pauses a POOL bucket waits only for that pause.
	accountThrottling bool
	// retry is shared with the lane's jobs, so it is immutable.
	retry *RetryPolicy

	// track is the lane's default set of fair queues, and the first of tracks; see the track type. clocks has the
	// fair queueing virtual time that the tracks share, by classKind.
	track
	tracks []*track
	clocks [classCount]int64
	// busy are the tracks that have work, even if it is blocked, in the order of tracks.
	busy []*track
	// positions counts, by class, the items in the fair queues of all tracks; see source. aside counts the items
	// that have left their fair queue because a long-running permit blocks them; see fair_step_aside.go.
	positions, aside [classCount]int
	// depth counts the due jobs, waiters and reported backlog in the fair queues. kept counts the slots that are
	// reserved for reported demand.
	depth, kept int64
	// oldest indexes the queued flows by how long their oldest work has waited. entitled is the same for only the
	// flows that need a slot and whose tenant is below its preferred_active.
	oldest, entitled collection.Tree[flowAge]

	// lease records that a poll for any tenant is waiting for the lane's jobs; see due_lease.go. pinned counts the
	// flows that have such a lease of their own, from a poll that names their tenant.
	lease  reserve.Lease
	pinned int64
	// fronts tracks, for fairness.protect, how far the heaviest tenants have used each POOL bucket, by class.
	fronts [classCount][]front

	yield    *YieldPolicy
	yielding bool
	// pressing indexes the queued flows by how long their work has waited since a limit last held it out of the
	// fair queue. A lower lane with a yield policy stops granting when that wait is too long; see fair_yield.go. It
	// is used only if some lane has such a policy.
	pressing collection.Tree[flowAge]

	slots    collection.Tree[expiry] // permits that hold a slot, by expiry
	counting queuesDue               // queues whose first job is due, with later jobs still to count as due
	// dormant has the queues whose first job is not due yet, grouped by tenant and ordered by that job's due time.
	dormant collection.Lines[uint64, queueDue]
	// reviews has the parked work (see fair_park.go) that has a wall-clock timer, by when it is checked again.
	reviews collection.Tree[review]
	// retrying has the queued jobs that have failed or been throttled. Only reads use it.
	retrying retryIndex
	// added is when a policy added the lane, or at most when this state was restored. Only reads use it.
	added Instant
}

func newLane(p *pool, name string) *lane {
	l := &lane{
		pool: p, name: name, oldest: collection.NewTree(flowAgeLess), entitled: collection.NewTree(flowAgeLess),
		slots: collection.NewTree(expiryLess), dormant: newDormantQueues(), counting: collection.NewTree(queueDueLess),
		pressing: collection.NewTree(flowAgeLess), reviews: collection.NewTree(reviewLess), retrying: newRetryIndex(p.store),
	}
	l.init(l, "")
	return l
}

// allowance returns how much of a pool's memory limit the lane may use: all of it for the top lane and 90%
// for the others, so that a flood of low-priority work never shuts out urgent work.
func (l *lane) allowance(limit int64) int64 {
	if l.rank == 0 {
		return limit
	}
	return belowTopLane(limit)
}

func belowTopLane(limit int64) int64 { return limit - limit/10 }

// memoryLimit describes one of the pool's memory limits, for a request of one more item in the lane.
func (l *lane) memoryLimit(name string, scope Scope, capacity, used int64) Limit {
	return Limit{Name: name, Scope: scope, Capacity: capacity, Used: used, Asked: 1, Reserve: capacity - l.allowance(capacity)}
}
