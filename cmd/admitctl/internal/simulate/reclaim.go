package simulate

import (
	"fmt"
	"math"
	"slices"

	"github.com/admitd/admit/admission"
)

// This file checks entitled_first and reclaim_bound. admission/DESIGN.md derives them under "Reclaim".

// entitlementCheck accumulates the results of entitled_first and reclaim_bound, the guarantees for entitled
// tenants. They are tracked only if checked is set.
type entitlementCheck struct {
	checked bool
	// units counts the grants that ended an entitled tenant's wait; see the claim type. worst is the most service
	// that others got during one such wait, and worstBound is the bound for that wait.
	units             int64
	worst, worstBound float64
	worstUnit         admission.FairnessUnit
	late              string
	// passed describes the first grant that wrongly overtook entitled work, or is empty.
	passed string
	// later counts the grants that must go after entitled work: borrowed grants, and those below the
	// first lane without a min_share. borrowed counts only the former.
	later, borrowed int64
}

// claim is an entitled queue's wait for its next grant; it is unrelated to the claims of a NextDue. The
// wait is bounded by an amount of service to the lane's other entitled tenants, and not by time.
type claim struct {
	open bool
	// inTrack and acrossTracks are the service that others got during the wait, in the queue's track
	// and in other tracks. Both are in the fairness unit.
	inTrack, acrossTracks float64
	// rivals are the tenantLanes that got that service.
	rivals map[*tenantLane]bool
}

func (c *claim) passedBy(rival *tenantLane, amount float64, sameTrack bool) {
	if !c.open {
		return
	}
	if c.rivals == nil {
		c.rivals = map[*tenantLane]bool{}
	}
	c.rivals[rival] = true
	if sameTrack {
		c.inTrack += amount
	} else {
		c.acrossTracks += amount
	}
}

// beginClaim ends the queue's current wait (see the claim type), and starts the next if the queue has eligible
// work and its tenant is below its preferred_active.
func (q *queue) beginClaim() {
	q.endClaim()
	ln := q.track.lane
	q.owed.claim.open = ln.ledger.run.promises.checked && q.in == &ln.contests[0]
}

// grantClaim records that the queue got the grant that it waited for, and starts its next claim.
func (q *queue) grantClaim() {
	if q.owed.claim.open {
		q.track.lane.ledger.run.promises.units++
	}
	q.beginClaim()
}

func (q *queue) endClaim() {
	q.checkClaim()
	q.owed.claim = claim{}
}

// checkClaim checks the service that others got during the queue's wait against claimBound. It also runs for waits
// that did not end in a grant, or it would miss starved work.
func (q *queue) checkClaim() {
	c, l := &q.owed.claim, q.track.lane.ledger
	p, gone := &l.run.promises, c.inTrack+c.acrossTracks
	if c.open && (gone > 0 || p.worst+p.worstBound == 0) {
		bound := q.claimBound()
		if gone > p.worst || p.worst == 0 {
			p.worst, p.worstBound, p.worstUnit = gone, bound, l.policy.Fairness.Unit
		}
		if gone > bound && p.late == "" {
			p.late = fmt.Sprintf("%s waited for %s at %s, at most %s were to go before", q.want.tenant.id,
				inUnit(gone, l.policy.Fairness.Unit), short(l.run.now), number(bound))
		}
	}
}

// claimBound returns the most service that others may get while the queue's tenant i waits. That is the sum of
// ceil(L_i*w_j/w_i) + L_j over the entitled tenants j that have demand or went before it. w is the weight, and L
// the step that fair_bound.go defines.
func (q *queue) claimBound() (bound float64) {
	c, ln := &q.owed.claim, q.track.lane
	step, weight := q.step(), float64(q.want.tenant.weight)
	if c.acrossTracks > 0 {
		step += ln.trackStep() * weight
	}
	for _, t := range ln.ledger.list {
		if rival := t.wants[ln.rank]; rival != nil && rival != q.want && (c.rivals[rival] || rival.in == &ln.contests[0]) {
			bound += math.Ceil(step*float64(t.weight)/weight) + rival.step()
		}
	}
	return bound
}

func number(x float64) string { return fmt.Sprintf("%.10g", math.Round(x*1000)/1000) }

func inUnit(amount float64, u admission.FairnessUnit) string {
	switch u {
	case admission.UnitCost:
		return number(amount) + " tokens"
	case admission.UnitTime:
		return number(amount) + " slot-seconds"
	}
	return number(amount) + " grants"
}

// checkOrder checks entitled_first for a grant. Entitled work must not be overtaken by a borrowed grant
// of its lane, or by any grant of a lower lane without a min_share, that takes what the work may be lacking. Call it
// before the grant is added to the ledger.
func (r *run) checkOrder(g *grant) {
	s, p := g.job.source, &r.promises
	l, borrowed := s.lane.ledger, !s.want.entitled() && !g.shared.carries(s.want) // only a tenant's first job in a call takes a slot
	if !p.checked || (g.rateOnly && l.policy.MaxActive > 0) {                     // the grant takes no slot, and the entitled work may lack only a slot
		return
	}
	if borrowed {
		p.borrowed++
	}
	if borrowed || (s.lane.rank > 0 && s.lane.policy.MinShare == 0) {
		p.later++
	}
	for _, ln := range l.lanes[:s.lane.rank+1] {
		if (ln == s.lane && !borrowed) || (ln != s.lane && s.lane.policy.MinShare > 0) || p.passed != "" {
			continue
		}
		passed := func(q *queue) bool { return q.track.competesWith(s.load.track) && q.present(g) }
		if i := slices.IndexFunc(ln.contests[0].queues, passed); i >= 0 {
			p.passed = fmt.Sprintf("%s got a permit at %s while %s, entitled, had demand in lane %s",
				s.want.tenant.id, short(r.now), ln.contests[0].queues[i].want.tenant.id, ln.name)
		}
	}
}

func watchPromises(r *run) { r.promises.checked = true }

func entitledFirst(r *run) verdict {
	p := &r.promises
	return verdict{
		breach: p.passed, cases: min(p.units, p.later),
		held: fmt.Sprintf("%d units given to the entitled, %d lent", p.units, p.borrowed),
	}
}

func reclaimBound(r *run) verdict {
	for _, l := range r.ledgers {
		for _, ln := range l.lanes {
			for _, q := range ln.contests[0].queues {
				q.checkClaim()
			}
		}
	}
	p := &r.promises
	return verdict{
		breach: p.late, cases: p.units,
		held: fmt.Sprintf("at most %s before a unit, where %s could have gone", inUnit(p.worst, p.worstUnit), number(p.worstBound)),
	}
}
