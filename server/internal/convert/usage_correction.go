package convert

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/report"
)

// budgetSuffix marks a second meter for the same quantity, as money.budget is for money. A correction of money
// applies to both.
const budgetSuffix = ".budget"

// CheckCorrection validates a CorrectUsageRequest, as far as that is possible without the pool's usage ledger.
func CheckCorrection(in *admitv1.CorrectUsageRequest) error {
	c := NewChecker()
	c.name("pool", in.GetPool())
	c.tenant("tenant", in.GetTenant())
	c.text("category", in.GetCategory(), maxLabelBytes)
	c.keys("keys", in.GetKeys())
	if _, err := time.Parse(time.DateOnly, in.GetDate()); err != nil {
		c.Fail("date", "is %.32q, must be a date such as 2027-01-31", in.GetDate())
	}
	c.Between("cost", in.GetCost(), -MaxCost, MaxCost)
	for _, name := range names(c, "meters", in.GetMeters()) {
		c.Between("meters["+name+"]", in.GetMeters()[name], -MaxCost, MaxCost)
	}
	if in.GetCost() == 0 && len(in.GetMeters()) == 0 {
		c.Fail("meters", "is empty and cost is 0; name what to add, such as money")
	}
	return c.Err()
}

// ReadCorrection converts a request that CheckCorrection accepted. It finds the ledger's day, and the budgets to
// correct: one_shot budgets, and those whose current window includes that whole day. A ledger row has no time of
// day, so its usage cannot be assigned to a window that began during the day.
func ReadCorrection(in *admitv1.CorrectUsageRequest, ledger *admission.UsageLedger, buckets []admission.BucketPolicy, now admission.Wall) *admission.CorrectUsage {
	op := &admission.CorrectUsage{
		Pool: in.GetPool(), Cost: in.GetCost(),
		Row: admission.UsageKey{Tenant: in.GetTenant(), Category: in.GetCategory(), Keys: admission.NewKeys(in.GetKeys())},
	}
	var opened admission.Wall
	for d := range ledger.Days() { // a date occurs twice if the time zone changed that day
		if (calendar.Dates{}).Of(d.End-1, d.TimeZone) == in.GetDate() && d.Has(in.GetTenant()) {
			op.DayEnd, opened = d.End, d.Opened
		}
	}
	meters := map[string]int64{}
	var budgets []string
	for _, b := range buckets {
		if n, named := in.GetMeters()[strings.TrimSuffix(b.Meter, budgetSuffix)]; named {
			meters[b.Meter] = n
		}
		if b.OneShot || sameWindow(b.Calendar, opened, now) {
			budgets = append(budgets, b.Name)
		}
	}
	for name, n := range in.GetMeters() {
		meters[name] = n
	}
	op.Meters, op.Budgets = admission.NewAmounts(meters), admission.NewNames(budgets)
	return op
}

func sameWindow(c admission.Calendar, then, now admission.Wall) bool {
	if c.Window == 0 {
		return false
	}
	all := []admission.Calendar{c}
	return calendar.Boundaries(all, then)[0] == calendar.Boundaries(all, now)[0]
}

// WriteCorrection writes the result of a correction, without its log position.
func WriteCorrection(in *admitv1.CorrectUsageRequest, res *admission.CorrectionResult) *admitv1.CorrectUsageResponse {
	group := map[string]string{report.Day: in.GetDate(), report.Tenant: res.Row.Tenant, report.Category: res.Row.Category}
	maps.Copy(group, in.GetKeys()) // a full ledger day merges rows into one without keys
	for name, value := range res.Row.Keys.All() {
		group[name] = value
	}
	return &admitv1.CorrectUsageResponse{
		Row: writeUsageRow(group, &res.Totals), Budgets: WriteBudgets(res.Budgets, nil, 0),
		SkippedBudgets: slices.Collect(res.Skipped.All()),
	}
}
