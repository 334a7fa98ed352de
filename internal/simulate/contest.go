package simulate

// classes is the number of classes in a lane.
const classes = 2

// contest is those who contend for what a lane gives: eligible, with demand, and
// of the same class (0 entitled, 1 borrowing). Among them grants are to go by
// weight.
type contest struct {
	class   int
	members []*want
	weight  int64
	// perWeight is what one unit of weight was due so far: the sum of amount/weight
	// over the grants made while two or more contended.
	perWeight float64
	// grants counts them, and amount is their sum in the pool's fairness unit.
	grants int64
	amount float64
	// queues are the eligible queues of its members.
	queues []*queue
}

// service is what a want got while others contended, and what was due to it by
// weight.
type service struct {
	got   float64 // in the pool's fairness unit
	due   float64
	since float64 // contest.perWeight when it entered
	place int     // in contest.members
	// grants counts those of its contests while it contended, entered
	// how many the present one had made before.
	grants, entered int64
}

// contend moves the want to a contest, or out of all.
func (w *want) contend(to *contest) {
	if w.in == to {
		return
	}
	if w.in != nil {
		w.in.leave(w)
	}
	if w.in = to; to != nil {
		to.enter(w)
	}
}

func (c *contest) enter(w *want) {
	w.service.since, w.service.entered, w.service.place = c.perWeight, c.grants, len(c.members)
	c.members = append(c.members, w)
	c.weight += w.tenant.weight
}

func (c *contest) leave(w *want) {
	w.service.due += float64(w.tenant.weight) * (c.perWeight - w.service.since)
	w.service.grants += c.grants - w.service.entered
	last := c.members[len(c.members)-1]
	c.members[w.service.place], last.service.place = last, w.service.place
	c.members[len(c.members)-1] = nil
	c.members = c.members[:len(c.members)-1]
	c.weight -= w.tenant.weight
}

// book books a grant to a member; amount is what it counts as.
func (c *contest) book(w *want, amount float64) {
	if len(c.members) < 2 {
		return
	}
	c.perWeight += amount / float64(c.weight)
	c.grants++
	c.amount += amount
	w.service.got += amount
}
