package simulate

import (
	"fmt"
	"time"

	"github.com/admitd/admit/admission"
)

// This file checks fair_bound. While tenant i has eligible work, no other tenant j of its lane and class
// gets more than it does, by weight, beyond one step of each: S_j/w_j - S_i/w_i <= L_i/w_i + L_j/w_j, in
// every interval. S is the service received, w the weight, and L the step: roughly the tenant's largest
// grant. admission/DESIGN.md derives this under "Tags", "Fairness units" and "Tracks".

// fairness accumulates the result of the fair_bound check.
type fairness struct {
	checked bool
	// cases counts the comparisons. worst is the highest ratio of a tenant's lead to the bound; above 1 is
	// a breach.
	cases  int64
	worst  float64
	breach string
}

// owed tracks the service (grants, in the fairness unit) that other tenants received while a queue had work that
// could be granted.
type owed struct {
	// inTrack covers their grants in the queue's track, and inLane all their grants in the lane that
	// compete with it.
	inTrack, inLane leads
	claim           claim
	debts           [classes]debt
}

// debt temporarily widens the fairness bound for a queue in one class, by adding to its step L. The queue may
// legitimately fall further behind than usual after it has become eligible, or after its tenant was served out of
// turn.
type debt struct {
	// outOfTurn is the service that the tenant got out of turn. betweenPolls is the service that it got
	// while due jobs had no poll to claim them. Both are in the fairness unit.
	outOfTurn, betweenPolls float64
	// turns is how many more in-turn grants the queue needs before the debt is cleared.
	turns int
}

// leads are how far each other tenant j is ahead of the queue's tenant i: the highest S_j*w_i - S_i*w_j of any
// interval that ends now, where S is service and w is weight. They are whole numbers unless the unit is TIME.
type leads struct {
	byTenant []lead
	epoch    int64
}

// lead is one tenant's lead. It counts as 0 unless its epoch is the current leads.epoch, which makes a
// restart O(1).
type lead struct {
	by    float64
	epoch int64
}

func (l *leads) restart() { l.epoch++ }

// add adds to a tenant's lead and returns it.
func (l *leads) add(tenant int, by float64) float64 {
	if tenant >= len(l.byTenant) {
		l.byTenant = append(l.byTenant, make([]lead, tenant+1-len(l.byTenant))...)
	}
	own := &l.byTenant[tenant]
	if own.epoch != l.epoch {
		*own = lead{epoch: l.epoch}
	}
	own.by = max(own.by+by, 0)
	return own.by
}

// repay reduces every other tenant's lead after a grant to the queue's own tenant.
func (l *leads) repay(tenants []*tenant, amount float64) {
	for j := range l.byTenant {
		l.add(j, -amount*float64(tenants[j].weight))
	}
}

// steps has the maxima over a tenantLane's grants from which its step L, the slack in the fairness bound, is
// computed. Amounts are in the fairness unit.
type steps struct {
	// estimate is the largest up-front charge for a grant. under and over are the largest amounts by which
	// such a charge was below and above the actual amount. permits is the peak number of live permits.
	estimate, under, over float64
	permits               int64
}

// firstEstimate is the slot time that the engine charges for a grant before it has measured any.
const firstEstimate = time.Second

// noteStep records a grant of the given amount in the tenant's maxima for the lane; see steps.
func (s *source) noteStep(amount float64) {
	ln, own := s.lane, &s.want.steps
	estimate := 1.0
	switch ln.ledger.policy.Fairness.Unit {
	case admission.UnitCost:
		estimate = float64(s.stream.Cost)
		own.under, own.over = max(own.under, amount-estimate), max(own.over, estimate-amount)
	case admission.UnitTime: // the engine charges the tenant's average time, or at first the lane's
		estimate = amount
		if !s.queue.settled {
			estimate = max(amount, ln.largest, firstEstimate.Seconds())
		}
		own.under, own.over = max(own.under, amount), max(own.over, estimate)
	}
	own.estimate, own.permits = max(own.estimate, estimate), max(own.permits, s.want.active+1)
	ln.largest = max(ln.largest, estimate)
}

// step returns L, the tenant's slack in the fairness bound (see the top of this file). That is its largest grant
// for each of its tracks, plus how far the estimates charged for its live permits can be off.
func (w *tenantLane) step() float64 {
	s := &w.steps
	return float64(len(w.queues))*s.estimate + float64(s.permits)*(s.under+s.over)
}

// step returns L for the queue as tenant i, the one that others overtake. A newly eligible queue starts one
// typical grant of its lane behind, which may be more than its own largest grant.
func (q *queue) step() float64 {
	own, ln, d := q.want.step(), q.track.lane, &q.owed.debts[q.in.class]
	if d.turns == 0 {
		return own
	}
	own += max(ln.largest-q.want.steps.estimate, 0) + d.outOfTurn
	if d.betweenPolls > 0 {
		own += min(d.betweenPolls, float64(ln.pollCredit()*q.want.tenant.weight)*ln.largest)
	}
	return own
}

// pollCredit returns how many turns due jobs can accumulate between polls: the number of jobs for which
// slots or tokens can be set aside.
func (ln *lane) pollCredit() (turns int64) {
	l := ln.ledger
	turns = l.policy.MaxActive
	for _, d := range l.loads {
		for i, n := range d.charges {
			if d.track.lane == ln && d.stream.by == nil && d.track.takes.has(i) && l.everScarce.has(i) {
				turns = max(turns, l.policy.Buckets[i].Capacity/n)
			}
		}
	}
	return turns
}

// trackStep returns the extra slack in the fairness bound between different tracks, at a weight of 1. A track that
// was idle restarts at the back of the fair order, and the tenant there may be ahead by one grant for each of its
// tracks.
func (ln *lane) trackStep() float64 {
	if len(ln.tracks) == 1 {
		return 0
	}
	return float64(ln.mostTracks) * ln.largest
}

// enter starts tracking fairness for a queue that has become eligible.
func (q *queue) enter() {
	d := &q.owed.debts[q.in.class]
	d.turns = max(d.turns, 1)
	q.restart()
}

// restart resets the other tenants' leads over the queue, and starts measuring a new wait; see the claim type.
func (q *queue) restart() {
	q.owed.inTrack.restart()
	q.owed.inLane.restart()
	q.beginClaim()
}

// outOfTurn reports whether the grant is allowed to overtake queued work of its class. A rate-only call
// overtakes work that lacks a slot. With fairness.protect, an Acquire that does not wait may also overtake.
func (g *grant) outOfTurn() bool {
	s := g.job.source
	return g.rateOnly || (s.lane.ledger.policy.Fairness.Protect && s.stream.by != nil && s.stream.by.kind == workAcquire)
}

// weigh updates the fairness checks of every eligible queue in the grant's lane and class. Call it before
// the grant is added to the ledger.
func (r *run) weigh(g *grant) {
	s := g.job.source
	s.noteStep(g.amount)
	if !r.fairness.checked && !r.promises.checked {
		return
	}
	c, betweenPolls := s.want.contest(), false
	for _, q := range c.queues {
		present := q.present(g)
		betweenPolls = betweenPolls || !present || (q.due > 0 && q.waiting > 0 && g.call == nil)
		switch {
		case q.want == s.want:
			q.repay(g)
		case !present, g.outOfTurn() && q.waiting == 0: // work that nobody asks for earns no credit
			q.restart()
		case g.outOfTurn() || !q.track.competesWith(s.load.track): // a blocked track earns no credit either
			q.owed.inLane.restart()
			q.owed.claim.acrossTracks = 0
		default:
			q.passedBy(g)
		}
	}
	s.queue.served(g, c.class, betweenPolls && g.call == nil)
}

// repay records a grant to the queue's own tenant, which reduces the other tenants' leads.
func (q *queue) repay(g *grant) {
	tenants := q.track.lane.ledger.list
	q.owed.inTrack.repay(tenants, g.amount)
	q.owed.inLane.repay(tenants, g.amount)
	if q != g.job.source.queue { // a tenant's fair share covers all of its tracks together
		q.beginClaim()
	}
}

// served records a grant to the queue's own work, and updates its tenant's debt. A grant out of turn or
// between polls adds to the debt. Grants in turn show that the tenant has caught up, and clear it.
func (q *queue) served(g *grant, class int, betweenPolls bool) {
	if g.outOfTurn() {
		q.beginClaim()
	} else {
		q.grantClaim()
	}
	if g.outOfTurn() || betweenPolls {
		for _, own := range q.want.queues {
			d := &own.owed.debts[class]
			d.turns = min(len(q.want.queues), 2) // with several tracks, clearing the debt takes two turns
			if g.outOfTurn() {
				d.outOfTurn += g.amount
			} else {
				d.betweenPolls += g.amount
			}
		}
		return
	}
	if d := &q.owed.debts[class]; d.turns > 1 {
		d.turns--
	} else if q.in == nil {
		*d = debt{}
	} else {
		allowed := q.step()
		*d = (debt{})
		if q.step() < allowed {
			q.restart()
		}
	}
}

// passedBy records a competing grant to another tenant, and checks that tenant's lead against the bound.
func (q *queue) passedBy(g *grant) {
	s, ln := g.job.source, q.track.lane
	q.owed.claim.passedBy(s.want, g.amount, q.track == s.load.track)
	f := &ln.ledger.run.fairness
	if !f.checked {
		return
	}
	own, other := q.want.tenant, s.want.tenant
	wi, wj := float64(own.weight), float64(other.weight)
	bound, part := s.want.step()*wi+q.step()*wj, 0.0
	if q.track == s.load.track {
		part = q.owed.inTrack.add(other.num, g.amount*wi) / bound
	}
	if len(ln.tracks) > 1 {
		part = max(part, q.owed.inLane.add(other.num, g.amount*wi)/(bound+ln.trackStep()*wi*wj))
	}
	f.cases++
	f.worst = max(f.worst, part)
	if part > 1 && f.breach == "" {
		f.breach = fmt.Sprintf("%s and %s were %.2f of the bound apart at %s", other.id, own.id, part, short(ln.ledger.run.now))
	}
}

// lapse adjusts the fairness checks for a permit that expired. Its grant was weighed as if the job would end
// normally, which is wrong for the units COST and TIME. So the other tenants' leads over this tenant are reset,
// and with TIME its steps record how long the permit really lasted.
func (h *hold) lapse() {
	s := h.job.source
	l := s.lane.ledger
	if l.policy.Fairness.Unit == admission.UnitTime {
		s.noteStep(l.run.now.Sub(h.granted).Seconds())
	}
	if l.policy.Fairness.Unit != admission.UnitGrant {
		for _, q := range s.want.queues {
			q.restart()
		}
	}
}

func watchFairness(r *run) { r.fairness.checked = true }

func fairBound(r *run) verdict {
	f := &r.fairness
	return verdict{breach: f.breach, cases: f.cases, held: fmt.Sprintf("at most %.4f of the bound", f.worst)}
}

func short(at admission.Instant) string { return time.Duration(at).String() }
