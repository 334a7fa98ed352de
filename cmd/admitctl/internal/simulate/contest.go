package simulate

// classes is the number of classes in a lane: entitled and borrowing.
const classes = 2

// contest is the set of tenants that compete for a lane's grants in one class: 0 for entitled (below
// preferred_active), 1 for borrowing. A tenant is a member while it has eligible work (see queue.go). The members
// should get grants in proportion to their weights.
type contest struct {
	class   int
	members []*tenantLane
	weight  int64
	// perWeight is the fair share of one unit of weight so far: the sum of
	// amount/weight over the grants made while the contest had two or more members.
	perWeight float64
	// grants counts those grants, and amount is their sum in the pool's fairness unit.
	grants int64
	amount float64
	// queues are the eligible queues of its members.
	queues []*queue
}

// service compares what a tenant got in a lane while competing with others (got) with
// its fair share by weight (due).
type service struct {
	got   float64 // in the pool's fairness unit
	due   float64
	since float64 // contest.perWeight when the tenant joined its current contest
	place int     // index in contest.members
	// grants counts the grants that the tenant competed for in the contests that it has
	// left. entered is contest.grants when it joined its current one.
	grants, entered int64
}

// contend moves the tenantLane to a contest, or removes it from its contest if to is nil.
func (w *tenantLane) contend(to *contest) {
	if w.in == to {
		return
	}
	if w.in != nil {
		w.in.leave(w)
	}
	w.in = to
	if to != nil {
		to.enter(w)
	}
}

func (c *contest) enter(w *tenantLane) {
	w.service.since, w.service.entered, w.service.place = c.perWeight, c.grants, len(c.members)
	c.members = append(c.members, w)
	c.weight += w.tenant.weight
}

func (c *contest) leave(w *tenantLane) {
	w.service.due += float64(w.tenant.weight) * (c.perWeight - w.service.since)
	w.service.grants += c.grants - w.service.entered
	last := c.members[len(c.members)-1]
	c.members[w.service.place], last.service.place = last, w.service.place
	c.members[len(c.members)-1] = nil
	c.members = c.members[:len(c.members)-1]
	c.weight -= w.tenant.weight
}

// book records a grant to a member, with its amount in the fairness unit. It ignores a
// grant without competition.
func (c *contest) book(w *tenantLane, amount float64) {
	if len(c.members) < 2 {
		return
	}
	c.perWeight += amount / float64(c.weight)
	c.grants++
	c.amount += amount
	w.service.got += amount
}
