package admission

import "github.com/admitd/admit/admission/internal/collection"

// lane is a strict priority class of a pool. Its identity outlives policies;
// its rank need not.
type lane struct {
	pool        *pool
	name        string
	rank        int
	leaveSlots  int64
	leaveTokens []int64 // for each POOL bucket
	cycleLimit  int64   // 0: none
	batch       BatchPolicy
	paused      bool
	draining    bool // as for pools
	active      int64
	borrowed    int64 // of those
	permits     int64 // those that hold no slot included
	entries     int64 // dead ones included
	waiters     int64

	// track is the lane's own, and the first of tracks. clocks are by class.
	track
	tracks []*track
	clocks [classCount]int64
	// depth counts what could be served, and kept the slots that stay free for
	// what is reported.
	depth, kept int64
	// oldest are the demands that could be served, by since when, entitled those of them
	// that want slots to which they are entitled.
	oldest, entitled collection.Tree[flowAge]

	yield    *YieldPolicy
	yielding bool
	// pressing are the demands that lower lanes may yield to, by the start of their age.
	pressing collection.Tree[flowAge]

	slots    collection.Tree[expiry] // permits that hold a slot, by expiry
	dormant  queuesDue               // queues that are not ready, by the due time of their head
	counting queuesDue               // ready queues with entries not counted as due yet
}

func newLane(p *pool, name string) *lane {
	l := &lane{
		pool: p, name: name, oldest: collection.NewTree(flowAgeLess), entitled: collection.NewTree(flowAgeLess),
		slots: collection.NewTree(expiryLess), dormant: collection.NewTree(queueDueLess), counting: collection.NewTree(queueDueLess),
		pressing: collection.NewTree(flowAgeLess),
	}
	l.init(l, "")
	return l
}

// slotFor says whether a slot is free for the lane's class: there is one, and it
// is not kept for what is reported of higher lanes or, where it would be
// borrowed, of this one.
func (l *lane) slotFor(k classKind) bool { return l.slotFree() && !l.reclaimed(k) }

// reclaimed says whether all free slots are kept for demand that is entitled to
// them.
func (l *lane) reclaimed(k classKind) bool {
	p := l.pool
	if p.maxActive == 0 {
		return false
	}
	kept := p.keptFor(l, k)
	return kept > 0 && p.maxActive-p.active <= kept
}

// keptFor counts the slots that are kept from the lane's class.
func (p *pool) keptFor(l *lane, k classKind) int64 {
	kept := int64(0)
	for _, above := range p.lanes[:l.rank] {
		kept += above.kept
	}
	if k == borrowing {
		kept += l.kept
	}
	return kept
}

// slotFree says whether the pool and the lanes' reserves have room for one more
// permit of l: the lanes from any rank down leave their part together.
func (l *lane) slotFree() bool {
	p := l.pool
	if p.maxActive == 0 {
		return true
	}
	if p.active >= p.maxActive {
		return false
	}
	for _, above := range p.lanes[:l.rank+1] {
		if above.leaveSlots > 0 && p.activeFrom(above.rank) >= p.maxActive-above.leaveSlots {
			return false
		}
	}
	return true
}

// shareAllowance returns what of one of the pool's limits the lane may fill: the top lane
// all, the others a tenth less, so that a flood below never shuts out what is
// urgent.
func (l *lane) allowance(limit int64) int64 {
	if l.rank == 0 {
		return limit
	}
	return limit - limit/10
}

// memoryLimit is one of the limits of what the pool may hold, for one thing more of the
// lane.
func (l *lane) memoryLimit(name string, scope Scope, capacity, used int64) Limit {
	return Limit{Name: name, Scope: scope, Capacity: capacity, Used: used, Asked: 1, Reserve: capacity - l.allowance(capacity)}
}
