package spend

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/cmd/admitd/internal/proxy/billing"
	"github.com/admitd/admit/internal/llm"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// pageSize is the most that GetUsage allows. Large pages are cheaper, because GetUsage scans the tenant's rows for
// each page.
const pageSize = 10_000

// Spend is this month's part of the ledger.
type Spend struct {
	From   string  `json:"from"`
	To     string  `json:"to"`
	Tenant *Totals `json:"tenant"`
	// Caller is nil unless the ledger records one of the caller's keys.
	Caller *Totals `json:"caller,omitempty"`
	// Incomplete means that the ledger was full and merged rows, so these totals may be too low.
	Incomplete bool `json:"incomplete,omitempty"`
}

// Totals is a sum of ledger rows.
type Totals struct {
	Money  json.Number      `json:"money"`
	Grants int64            `json:"grants"`
	Meters map[string]int64 `json:"meters"`

	millionths int64
}

func newTotals() *Totals { return &Totals{Money: "0", Meters: map[string]int64{}} }

func (t *Totals) add(row *admitv1.UsageRow) {
	for meter, n := range row.GetMeters() {
		if meter == llm.MeterMoney {
			t.millionths += n
		} else {
			t.Meters[meter] += n
		}
	}
	t.Money, t.Grants = json.Number(billing.Format(llm.MeterMoney, t.millionths)), t.Grants+row.GetGrants()
}

func readLedger(ctx context.Context, c *client.Client, q *Query) (*Spend, error) {
	s, req := &Spend{Tenant: newTotals()}, &admitv1.GetUsageRequest{Pool: q.Pool, Tenant: q.Tenant, PageSize: pageSize}
	var key string
	if i := slices.IndexFunc(q.Ledger.GetBy(), func(key string) bool { return q.Keys[key] != "" }); i >= 0 {
		key = q.Ledger.GetBy()[i]
		s.Caller, req.By = newTotals(), []string{key}
	}
	for {
		page, err := c.Usage().GetUsage(ctx, req)
		if err != nil {
			return nil, err
		}
		s.From, s.To = page.GetFromDate(), page.GetToDate()
		s.Incomplete = s.Incomplete || page.GetDetailFolded() || len(page.GetIncompleteDates()) > 0
		for _, row := range page.GetRows() {
			s.Tenant.add(row)
			if s.Caller != nil && row.GetGroup()[key] == q.Keys[key] {
				s.Caller.add(row)
			}
		}
		req.PageToken = page.GetNextPageToken()
		if req.PageToken == "" {
			return s, nil
		}
	}
}
