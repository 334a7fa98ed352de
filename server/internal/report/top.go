package report

import (
	"cmp"
	"context"
	"math"
	"strings"

	"github.com/admitd/admit/admission"
)

// Measure picks one figure of a row.
type Measure func(*admission.UsageTotals) int64

// Cost is the default Measure.
func Cost(t *admission.UsageTotals) int64 { return t.Cost }

// MeasureNamed returns the Measure with that name in the API, or nil.
func MeasureNamed(name string) Measure {
	switch meter, isMeter := strings.CutPrefix(name, "meters."); {
	case isMeter:
		return func(t *admission.UsageTotals) int64 { return t.Amount(meter) }
	case name == "grants":
		return func(t *admission.UsageTotals) int64 { return t.Grants }
	case name == "slot_seconds":
		return func(t *admission.UsageTotals) int64 { return t.SlotMicros }
	case name == "cost", name == "":
		return Cost
	}
	return nil
}

// ranksTenants reports whether the query ranks all tenants, of which there can be too many to keep a sum for each.
func (q *Query) ranksTenants() bool {
	return q.Top > 0 && q.Tenant == "" && q.Dimensions()[0] == Tenant
}

func (q *Query) rankTenants(ctx context.Context, ledger *admission.UsageLedger) *TenantRanking {
	var r TenantRanking
	r.Advance(ctx, q, ledger, math.MaxInt)
	return &r
}

// topValues returns the values that the query keeps, or nil for all.
func (q *Query) topValues(ctx context.Context, ledger *admission.UsageLedger) map[string]bool {
	if q.Top == 0 {
		return nil
	}
	kept, dimension := map[string]bool{}, q.Dimensions()[0]
	if q.ranksTenants() {
		for _, r := range q.rankTenants(ctx, ledger).top {
			kept[r.Group[1]] = true
		}
		return kept
	}
	sums := map[string]float64{}
	for _, d := range q.days(ledger) {
		for r := range untilCancelled(ctx, d.Rows(q.Tenant)) {
			sums[valueOf(&r.Key, dimension)] += float64(q.Measure(&r.Totals))
		}
	}
	if ctx.Err() != nil {
		return nil
	}
	delete(sums, admission.UsageOther)
	type total struct {
		value string
		sum   float64
	}
	ranked := ranking[total]{n: q.Top, compare: func(a, b total) int { return cmp.Or(cmp.Compare(b.sum, a.sum), cmp.Compare(a.value, b.value)) }}
	for value, sum := range sums {
		ranked.add(total{value, sum})
	}
	for _, t := range ranked.first() {
		kept[t.value] = true
	}
	return kept
}
