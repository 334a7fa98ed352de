package convert

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/report"
)

const (
	defaultUsagePage  = 1000
	maxUsagePage      = 10_000
	maxUsagePageBytes = 2_000_000
)

// CheckUsageTarget validates a usage request's pool and tenant. ReadUsage validates the other fields later,
// because it needs the pool's usage ledger.
func CheckUsageTarget(in *admitv1.GetUsageRequest) error {
	c := NewChecker()
	c.name("pool", in.GetPool())
	c.optional(c.tenant, "tenant", in.GetTenant())
	return c.Err()
}

// ReadUsage checks the rest of the request against the ledger. The query asks for one row more than a page, so
// that WriteUsage can tell whether another page follows.
func ReadUsage(in *admitv1.GetUsageRequest, ledger *admission.UsageLedger, now admission.Wall) (*report.Query, error) {
	c := NewChecker()
	q := &report.Query{
		Tenant: in.GetTenant(), By: c.dimensions("by", in.GetBy(), ledger.Policy.By),
		Top: c.orDefault("top", in.GetTop(), MaxItems, 0), Measure: report.MeasureNamed(in.GetTopBy()),
		Limit: c.orDefault("page_size", in.GetPageSize(), maxUsagePage, defaultUsagePage) + 1,
	}
	if q.Top > 0 && len(q.Dimensions()) != 1 {
		c.Fail("top", "needs exactly one name in by besides day and month, got %d", len(q.Dimensions()))
	}
	if q.Measure == nil {
		c.Fail("top_by", "is %.64q, must be grants, slot_seconds, cost or meters.NAME", in.GetTopBy())
	}
	to := cmp.Or(in.GetToDate(), report.LastDate(ledger, now))
	if in.GetPageToken() != "" {
		to, q.After = c.usagePage(in, to)
	}
	_, q.To = c.dates("to_date", to)
	q.From, _ = c.dates("from_date", cmp.Or(in.GetFromDate(), report.MonthOf(q.To)))
	if c.Err() == nil && q.From > q.To {
		c.Fail("from_date", "is %s, must not be after the last day, %s", q.From, q.To)
	}
	return q, c.Err()
}

// dates returns the first and the last day of a date or a month.
func (c Checker) dates(field, text string) (first, last string) {
	if _, err := time.Parse(time.DateOnly, text); err == nil {
		return text, text
	}
	month, err := time.Parse("2006-01", text)
	if err != nil {
		c.Fail(field, "is %.32q, must be a date such as 2027-01-31 or a month such as 2027-01", text)
	}
	return month.Format(time.DateOnly), month.AddDate(0, 1, -1).Format(time.DateOnly)
}

func (c Checker) dimensions(field string, by []string, keys admission.Names) []string {
	known := slices.AppendSeq([]string{report.Day, report.Month, report.Tenant, report.Category}, keys.All())
	for i, name := range by {
		switch {
		case !slices.Contains(known, name):
			c.Fail(field, "has %.64q, must be among %s; to record another key, add it to usage.by in the policy", name, strings.Join(known, ", "))
			return nil
		case slices.Contains(by[:i], name):
			c.Fail(field, "has %q twice; name it once", name)
			return nil
		}
	}
	return by
}

func usageScope(in *admitv1.GetUsageRequest) []byte {
	return fmt.Appendf(nil, "%q %q %q %q %q %d %q", in.GetPool(), in.GetTenant(), in.GetFromDate(), in.GetToDate(), in.GetBy(), in.GetTop(), in.GetTopBy())
}

// usageToken returns the page token of a usage report. It includes the report's last day, which defaults to today,
// so that the date range does not change if midnight passes between pages.
func usageToken(in *admitv1.GetUsageRequest, to string, last report.Group) string {
	key := protowire.AppendString(nil, to)
	for _, value := range last {
		key = protowire.AppendString(key, value)
	}
	return sealPage(usageKind, usageScope(in), key)
}

func (c Checker) usagePage(in *admitv1.GetUsageRequest, otherwise string) (to string, after report.Group) {
	key, ok := openPage(usageKind, usageScope(in), in.GetPageToken())
	var values []string
	for value, n := protowire.ConsumeString(key); n > 0; value, n = protowire.ConsumeString(key) {
		values, key = append(values, value), key[n:]
	}
	if !ok || len(values) < 2 {
		c.Fail("page_token", invalidPage)
		return otherwise, nil
	}
	return values[0], values[1:]
}

// WriteUsage writes a page of the rows that the query returned.
func WriteUsage(in *admitv1.GetUsageRequest, q *report.Query, settings admission.UsagePolicy, page report.Page) *admitv1.GetUsageResponse {
	out := &admitv1.GetUsageResponse{FromDate: q.From, ToDate: q.To, TimeZone: settings.TimeZone, Keys: slices.Collect(settings.By.All())}
	out.DetailFolded, out.IncompleteDates = page.DetailFolded, page.IncompleteDates
	size, rows := 0, page.Rows
	for i, r := range rows {
		if i == q.Limit-1 || size >= maxUsagePageBytes {
			out.NextPageToken = usageToken(in, q.To, rows[i-1].Group)
			break
		}
		out.Rows = append(out.Rows, writeUsageRow(q.Values(r.Group), &r.UsageTotals))
		size += proto.Size(out.Rows[i])
	}
	return out
}

func writeUsageRow(group map[string]string, r *admission.UsageTotals) *admitv1.UsageRow {
	out := &admitv1.UsageRow{
		Group: group, Grants: r.Grants, Done: r.Done, Failed: r.Failed, Throttled: r.Throttled, NotStarted: r.NotStarted, Expired: r.Expired,
		SlotSeconds: float64(r.SlotMicros) / 1e6, Cost: r.Cost, ExpiredCost: r.ExpiredCost, Meters: map[string]int64{}, ExpiredMeters: map[string]int64{},
		EstimatedCost: r.ExpiredCost + r.EstimatedCost, EstimatedMeters: map[string]int64{},
	}
	if money := r.Amount("money"); money != 0 {
		out.Money = policy.Amount(money, true)
	}
	for _, m := range r.Meters {
		out.Meters[m.Name] = m.Amount
		if m.Expired != 0 {
			out.ExpiredMeters[m.Name] = m.Expired
		}
		if n := m.Expired + m.Estimated; n != 0 {
			out.EstimatedMeters[m.Name] = n
		}
	}
	return out
}

// ReadListBudgets checks the request, and returns its limit.
func ReadListBudgets(in *admitv1.ListBudgetsRequest) (int, error) {
	c := NewChecker()
	c.name("pool", in.GetPool())
	c.optional(c.tenant, "tenant", in.GetTenant())
	return c.orDefault("limit", in.GetLimit(), MaxItems, defaultPage), c.Err()
}

// WriteBudgets converts budgets, and forecasts from the usage ledger when each runs out. With a nil ledger there
// is no forecast.
func WriteBudgets(budgets []admission.Budget, ledger *admission.UsageLedger, now admission.Wall) (out []*admitv1.Budget) {
	for _, b := range budgets {
		out = append(out, &admitv1.Budget{
			Bucket: b.Bucket, Tenant: b.Tenant, Capacity: b.Capacity, Spent: b.Spent, Money: admission.IsMoney(b.Meter),
			ResetsAt: optionalWall(b.ResetsAt), RunsOutAt: optionalWall(report.RunsOut(&b, ledger, now)),
			Reserved: b.Reserved, Waiting: b.Waiting, WaitingTenants: slices.Collect(b.Waiters.All()), Key: b.Key, KeyValue: b.KeyValue,
		})
	}
	return out
}
