package server

import (
	"context"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
	"github.com/admitd/admit/internal/dev/sample"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/server/internal/report"
)

var february2 = time.Date(2027, 2, 2, 12, 0, 0, 0, time.UTC)

// usageText joins the groups and grants of all pages.
func usageText(image *admission.Image, in *admitv1.GetUsageRequest) (text string) {
	for in.Pool = "llm"; ; {
		page, err := usageReport(context.Background(), image, in)
		if err != nil {
			return err.Error()
		}
		for _, r := range page.GetRows() {
			for _, name := range in.GetBy() {
				text += r.GetGroup()[name] + " "
			}
			text += fmt.Sprint(r.GetGrants(), ";")
		}
		if in.PageToken = page.GetNextPageToken(); in.PageToken == "" {
			return text
		}
	}
}

func TestUsageReports(t *testing.T) {
	image := sample.Usage(4, 2, february2, "").Snapshot()
	for want, in := range map[string]*admitv1.GetUsageRequest{
		"20;":                         {},
		"2027-01-30 5;2027-01-31 5;":  {ToDate: "2027-01", Tenant: sample.Tenant(1), By: []string{"day"}},
		"(other) 12;large 4;small 4;": {By: []string{"model"}, Top: 2, TopBy: "meters.money"},

		"embedding 4;large 4;reasoning 4;small 4;vision 4;": {By: []string{"model"}},

		"tenant-0000 2027-01 5;tenant-0001 2027-01 5;tenant-0000 2027-02 10;tenant-0001 2027-02 10;": {FromDate: "2027-01-31", By: []string{"tenant", "month"}},

		`from_date: is 2027-03-01, must not be after the last day, 2027-02-02`:                   {FromDate: "2027-03"},
		`to_date: is "2027-02-30", must be a date such as 2027-01-31 or a month such as 2027-01`: {ToDate: "2027-02-30"},
		`top: needs exactly one name in by besides day and month, got 0`:                         {Top: 1},
		`page_token: is invalid; pass the previous next_page_token and keep the same filters`:    {PageToken: "x"},
	} {
		for in.PageSize = range 3 {
			if got := usageText(image, in); got != want {
				t.Errorf("%v: got %s, want %s", in, got, want)
			}
		}
	}
}

// These two zones have the same midnights, a day apart.
func TestUsageDatesAreLocal(t *testing.T) {
	for zone, want := range map[string]string{"Pacific/Honolulu": "2027-02-02 5;", "Pacific/Kiritimati": "2027-02-03 5;"} {
		if got := usageText(sample.Usage(1, 1, february2, zone).Snapshot(), &admitv1.GetUsageRequest{By: []string{"day"}}); got != want {
			t.Errorf("%s: got %s, want %s", zone, got, want)
		}
	}
}

func TestANewTimeZoneHidesNoUsage(t *testing.T) {
	s := sample.Usage(1, 1, february2, "Pacific/Kiritimati")
	policy, revision, w := s.Policy()
	pool := policy.Pools[0]
	pool.Usage.TimeZone = "UTC"
	ops := []admission.Op{admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{pool}}, ExpectedRevision: revision}}
	s.Apply(admission.Entry{Index: s.Index() + 1, W: w, Ops: ops, Boundaries: calendar.Boundaries(s.MissingBoundaries(w, ops), w)})
	if got := usageText(s.Snapshot(), &admitv1.GetUsageRequest{}); got != "5;" {
		t.Errorf("got %q", got)
	}
}

func TestABudgetRunsOutAtItsRecentPace(t *testing.T) {
	ledger, _ := sample.Usage(30, 2, february2, "").Snapshot().Usage("llm")
	const day = 24 * time.Hour
	now := admission.Wall(february2.Add(day).UnixNano())
	b := admission.Budget{Tenant: sample.Tenant(1), Capacity: 1000, Spent: 950, PerPermit: true} // 5 a day
	if got := report.RunsOut(&b, ledger, now).Sub(now); got != 10*day {
		t.Errorf("it runs out in %s, want 10 days", got)
	}
	if b.ResetsAt = now.Add(9 * day); report.RunsOut(&b, ledger, now) != 0 {
		t.Error("it runs out after it resets")
	}
}

// BenchmarkUsageReport times a month's reports, and gives the memory of a row.
func BenchmarkUsageReport(b *testing.B) {
	heap := func() float64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return float64(m.HeapAlloc)
	}
	empty := heap()
	for _, size := range []struct{ days, tenants int }{{40, 500}, {400, 500}, {100, 2000}} {
		rows, image := size.days*size.tenants*len(sample.Models), sample.Usage(size.days, size.tenants, february2, "").Snapshot()
		for _, tenant := range []string{sample.Tenant(250), ""} {
			b.Run(fmt.Sprintf("rows=%d/days=%d/tenant=%s", rows, size.days, tenant), func(b *testing.B) {
				perRow := (heap() - empty) / float64(rows)
				for b.Loop() {
					usageText(image, &admitv1.GetUsageRequest{Tenant: tenant, ToDate: "2027-01", By: []string{"model"}})
				}
				b.ReportMetric(perRow, "B/row")
			})
		}
	}
}
