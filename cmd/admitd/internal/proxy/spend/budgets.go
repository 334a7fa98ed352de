package spend

import (
	"cmp"
	"context"
	"encoding/json"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/internal/calendar"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Budget is the status of a TENANT or KEY budget.
type Budget struct {
	Name  string `json:"name"`
	Scope string `json:"scope"`
	// Unit is what its meter counts.
	Unit     string      `json:"unit"`
	Limit    json.Number `json:"limit"`
	Spent    json.Number `json:"spent"`
	Reserved json.Number `json:"reserved"`
	Left     json.Number `json:"left"`
	// ResetsAt is zero for a one_shot bucket, and for a TENANT bucket whose window has not been opened yet.
	ResetsAt time.Time `json:"resets_at,omitzero"`
}

func newBudget(b *admitv1.Bucket, limit, spent, reserved int64, resetsAt time.Time) Budget {
	unit := cmp.Or(billing.Quantity(b.GetMeter()), "cost")
	if b.GetCharge() == admitv1.Bucket_PERMIT {
		unit = "calls"
	}
	amount := func(n int64) json.Number { return json.Number(billing.Format(unit, n)) }
	return Budget{
		Name: b.GetName(), Scope: b.GetScope().String(), Unit: unit, ResetsAt: resetsAt,
		Limit: amount(limit), Spent: amount(spent), Reserved: amount(reserved), Left: amount(max(limit-spent-reserved, 0)),
	}
}

// readBudgets returns the caller's budgets in the policy's order.
func readBudgets(ctx context.Context, c *client.Client, q *Query) ([]Budget, error) {
	listed, err := c.Usage().ListBudgets(ctx, &admitv1.ListBudgetsRequest{Pool: q.Pool, Tenant: q.Tenant, Limit: admission.MaxPoolBuckets})
	if err != nil {
		return nil, err
	}
	ofTenant, ofKey := map[string]*admitv1.Budget{}, map[string]*admitv1.Limit{}
	for _, b := range listed.GetBudgets() {
		ofTenant[b.GetBucket()] = b
	}
	budgets := []Budget{}
	for _, b := range q.Buckets {
		if t := ofTenant[b.GetName()]; t != nil {
			var resetsAt time.Time
			if t.GetResetsAt() != nil {
				resetsAt = t.GetResetsAt().AsTime()
			}
			budgets = append(budgets, newBudget(b, t.GetCapacity(), t.GetSpent(), t.GetReserved(), resetsAt))
		} else if billing.IsBudget(b) && q.Keys[b.GetKey()] != "" {
			if err := explain(ctx, c, q, b, ofKey); err != nil {
				return nil, err
			}
			if l := ofKey[b.GetName()]; l != nil {
				budgets = append(budgets, newBudget(b, l.GetCapacity(), l.GetUsed()-l.GetRefundable(), l.GetRefundable(), windowEnd(b, time.Now())))
			}
		}
	}
	return budgets, nil
}

// explain adds the status of a KEY bucket to known, along with the other KEY buckets of its category. It
// calls Explain, because ListBudgets would read every key.
func explain(ctx context.Context, c *client.Client, q *Query, b *admitv1.Bucket, known map[string]*admitv1.Limit) error {
	if known[b.GetName()] != nil {
		return nil
	}
	req := &admitv1.ExplainRequest{Pool: q.Pool, Tenant: q.Tenant, Keys: q.Keys}
	if categories := b.GetCategories(); len(categories) > 0 {
		req.Category = categories[0]
	}
	resp, err := c.Status().Explain(ctx, req)
	for _, consulted := range resp.GetExplanation().GetLimits() {
		if l := consulted.GetLimit(); l.GetScope() == admitv1.Limit_SCOPE_KEY {
			known[l.GetName()] = l
		}
	}
	return err
}

var windows = map[admitv1.Bucket_Window]admission.Window{
	admitv1.Bucket_HOUR: admission.WindowHour, admitv1.Bucket_DAY: admission.WindowDay,
	admitv1.Bucket_WEEK: admission.WindowWeek, admitv1.Bucket_MONTH: admission.WindowMonth,
}

// windowEnd returns the end of a bucket's current calendar window. It repeats the leader's computation,
// because Explain reports that time only for a bucket that blocks.
func windowEnd(b *admitv1.Bucket, now time.Time) time.Time {
	of := []admission.Calendar{{Window: windows[b.GetWindow()], TimeZone: b.GetTimeZone()}}
	return time.Unix(0, int64(calendar.Boundaries(of, admission.Wall(now.UnixNano()))[0].End)).UTC()
}
