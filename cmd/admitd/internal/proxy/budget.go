package proxy

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/internal/llm"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// A call normally reserves its maximum cost in each budget (see billing.Bill.Reservation). If other calls'
// reservations are in the way, the cluster queues it until they are refunded. A call whose maximum cost exceeds what
// is left of a budget reserves all of the rest, and so runs alone. A budget is overspent when a call costs more than
// it reserved, as that one may.

// budgetTurn is one call's reservation in its budgets.
type budgetTurn struct {
	call *call
	plan *plan
	// target is the target whose price the call reserves.
	target int
	// reserved is the amount to ask for next, computed on first use. asked is the amount in the last request,
	// until exchange.reserveOnlyFor lowers it.
	reserved, asked billing.Costs
	// leaveLine leaves the budget's local queue (see lines). It is set while the call asks for all that is left of
	// a budget.
	leaveLine func()
}

func (t *budgetTurn) reservation() billing.Costs {
	if t.reserved == nil {
		t.reserved = t.plan.bill.Reservation(t.target)
	}
	t.asked = t.reserved
	return t.reserved
}

// reserveAtMost lowers the reservation in a bucket's meter to n, and reports whether it was higher.
func (t *budgetTurn) reserveAtMost(b *admitv1.Bucket, n int64) bool {
	meter := billing.MeterOf(b)
	if t.reserved[meter] <= n {
		return false
	}
	t.reserved[meter] = n
	return true
}

// unspent returns what the call could use of a budget if all its reservations were refunded.
func unspent(l *admitv1.Limit) int64 {
	return l.GetCapacity() - l.GetReserve() - l.GetUsed() + l.GetRefundable()
}

// overBudget returns the refusal for a shed, or nil if the call is to ask again, usually for less.
func (t *budgetTurn) overBudget(ctx context.Context, shed *client.ShedError) *refusal {
	if shed.Shed.GetReason() == admitv1.Reason_REASON_NEVER_GRANTABLE && t.fitRates(shed) {
		return nil
	}
	refused := shedRefusal(shed)
	var tooSmall []*admitv1.Limit
	for _, l := range shed.Shed.GetBlocking() {
		switch b := t.plan.limits.meters.Budgets[l.GetName()]; {
		case b == nil || shed.Shed.GetReason() == admitv1.Reason_REASON_BLOCKED || l.GetUsed()+l.GetAsked()+l.GetReserve() <= l.GetCapacity():
		case unspent(l) <= 0 && b.GetCharge() != admitv1.Bucket_PERMIT && t.reserveAtMost(b, max(l.GetCapacity()-l.GetReserve(), 1)):
			return nil // ask for less: only a call that could fit is told when the budget resets
		case unspent(l) <= 0:
			return spentRefusal(shed, l, b)
		case unspent(l) < l.GetAsked():
			if err := t.plan.bill.CheckTakingAll(t.target, b, unspent(l)); err != nil {
				return refuse(http.StatusBadRequest, noPrice, "%v", err)
			}
			tooSmall = append(tooSmall, l)
		default:
			refused.quota = false
			refused.retrySoon().message = fmt.Sprintf("%v; running calls have reserved the rest of %s; retry when they end", shed, l.GetName())
		}
	}
	if tooSmall == nil {
		return refused
	}
	if t.leaveLine == nil { // queue first, then ask again: what is left may change during the wait
		t.leaveLine = t.joinLine(ctx, t.plan.limits.meters.Budgets[tightest(tooSmall).GetName()], t.plan.limits.lane, true)
		return nil
	}
	for _, l := range tooSmall {
		if t.reserveAtMost(t.plan.limits.meters.Budgets[l.GetName()], unspent(l)) {
			refused = nil
		}
	}
	return refused
}

// fitRates lowers the reservation to the capacity of a tenant's own rate limit that shares a budget's meter, and could
// never grant the call's maximum. It reports whether it has. The call then empties that bucket, so others cannot start.
func (t *budgetTurn) fitRates(shed *client.ShedError) (lowered bool) {
	for _, l := range shed.Shed.GetBlocking() {
		room := l.GetCapacity() - l.GetReserve()
		i := slices.IndexFunc(t.plan.policy.buckets, func(b *admitv1.Bucket) bool { return b.GetName() == l.GetName() })
		if i < 0 || l.GetAsked() <= room || room <= 0 {
			continue
		}
		if b := t.plan.policy.buckets[i]; !billing.IsBudget(b) && t.plan.bill.Expected(t.target)[billing.MeterOf(b)] <= room {
			lowered = t.reserveAtMost(b, room) || lowered
		}
	}
	return lowered
}

// tightest returns the budget that covers the smallest fraction of a call. The call must run alone in that budget, but
// need not in the others.
func tightest(budgets []*admitv1.Limit) *admitv1.Limit {
	covered := func(l *admitv1.Limit) float64 { return float64(unspent(l)) / float64(l.GetAsked()) }
	return slices.MinFunc(budgets, func(a, b *admitv1.Limit) int { return cmp.Compare(covered(a), covered(b)) })
}

func spentRefusal(shed *client.ShedError, l *admitv1.Limit, b *admitv1.Bucket) *refusal {
	amount := func(n int64) string { return billing.Format(b.GetMeter(), n) }
	r := shedRefusal(shed)
	r.quota, r.spentBudget = true, l.GetName()
	r.message += fmt.Sprintf("; %s of %s is spent in %s", amount(l.GetUsed()-l.GetRefundable()), amount(l.GetCapacity()), l.GetName())
	return r
}

// describeBudget sets the Admit-Budget headers. They describe the caller's own (non-POOL) budget with the smallest
// fraction left, and what was unspent in it before the call.
func describeBudget(h http.Header, p *client.Permit, meters *billing.Meters) {
	lowest := math.Inf(1)
	for _, l := range p.Limits() {
		b, left := meters.Budgets[l.GetBucket()], l.GetRemaining()+l.GetRefundable()
		if part := float64(left) / float64(l.GetCapacity()); b != nil && b.GetScope() != admitv1.Bucket_POOL && part < lowest {
			lowest = part
			setBudgetHeaders(h, b.GetName(), billing.Format(b.GetMeter(), left))
		}
	}
}

func setBudgetHeaders(h http.Header, name, left string) {
	h.Set("Admit-Budget", name)
	h.Set("Admit-Budget-Remaining", left)
}

// awaitLines waits behind the calls of higher lanes that must run alone in a budget (see lines). A new call also waits
// behind those of its own lane.
func (t *budgetTurn) awaitLines(ctx context.Context, isNew bool) {
	l := t.plan.limits
	for _, budget := range l.meters.Budgets {
		if billing.Quantity(budget.GetMeter()) == llm.MeterMoney && t.plan.bill.Free(t.target) && t.plan.bill.Reservation(t.target)[budget.GetMeter()] == 0 {
			continue // a free call takes nothing from a money budget
		}
		for lane := l.lane; lane >= 0; lane-- {
			if lane < l.lane || isNew {
				t.joinLine(ctx, budget, lane, false)()
			}
		}
	}
}

// joinLine waits until the call is first in a budget's local queue, or its wait runs out. See lines.join.
func (t *budgetTurn) joinLine(ctx context.Context, b *admitv1.Bucket, lane int, open bool) (leave func()) {
	id := lineID{tenant: t.call.caller.tenant, bucket: b.GetName(), key: t.call.keys.Map()[b.GetKey()], lane: lane}
	return t.call.route.pool.lines.join(ctx, id, open, t.call.waitLeft())
}

// end leaves the budget's local queue (see lines), so that the next call can ask for what is left. If this call
// was in that queue and asks again, it starts from its full reservation.
func (t *budgetTurn) end() {
	if t.leaveLine != nil {
		t.leaveLine()
		t.leaveLine, t.reserved = nil, nil
	}
}
