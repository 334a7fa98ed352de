package usage

import (
	"io"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/admitd/admit/cmd/admitctl/internal/cli"
	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// column is one figure of a report.
type column struct {
	name  string
	value func(*admitv1.UsageRow) int64
	// millionths is true of money and of slot time.
	millionths bool
}

func (c column) text(r *admitv1.UsageRow) string { return policy.Amount(c.value(r), c.millionths) }

func slotMicros(r *admitv1.UsageRow) int64 { return int64(math.Round(r.GetSlotSeconds() * 1e6)) }

// columnsOf returns the figures that every report has, and two for each meter in the rows.
func columnsOf(rows []*admitv1.UsageRow) []column {
	type row = admitv1.UsageRow
	columns := []column{
		{name: "grants", value: (*row).GetGrants},
		{name: "done", value: (*row).GetDone},
		{name: "failed", value: (*row).GetFailed},
		{name: "throttled", value: (*row).GetThrottled},
		{name: "not_started", value: (*row).GetNotStarted},
		{name: "expired", value: (*row).GetExpired},
		{name: "slot_seconds", value: slotMicros, millionths: true},
		{name: "cost", value: (*row).GetCost},
	}
	expired := []column{{name: "expired_cost", value: (*row).GetExpiredCost}}
	meters := map[string]int64{}
	for _, r := range rows {
		maps.Copy(meters, r.GetMeters())
	}
	for _, money := range []bool{false, true} {
		for _, meter := range slices.Sorted(maps.Keys(meters)) {
			if policy.IsMoney(meter) == money {
				columns = append(columns, column{meter, func(r *row) int64 { return r.GetMeters()[meter] }, money})
				expired = append(expired, column{"expired_" + meter, func(r *row) int64 { return r.GetExpiredMeters()[meter] }, money})
			}
		}
	}
	return append(columns, expired...)
}

// writeTable leaves out the figures that are 0 in every row, and ends with the total of several rows.
func writeTable(w io.Writer, by []string, rows []*admitv1.UsageRow) {
	head, total := slices.Clone(by), slices.Repeat([]any{""}, len(by))
	var columns []column
	for i, c := range columnsOf(rows) {
		if i > 0 && !slices.ContainsFunc(rows, func(r *admitv1.UsageRow) bool { return c.value(r) != 0 }) {
			continue
		}
		var sum int64
		for _, r := range rows {
			sum = min(sum, math.MaxInt64-max(c.value(r), 0)) + c.value(r)
		}
		columns, head, total = append(columns, c), append(head, c.name), append(total, policy.Amount(sum, c.millionths))
	}
	cli.Table(w, strings.ToUpper(strings.ReplaceAll(strings.Join(head, " "), "_", "-")), func(row func(...any)) {
		for _, r := range rows {
			var cells []any
			for _, name := range by {
				cells = append(cells, r.GetGroup()[name])
			}
			for _, c := range columns {
				cells = append(cells, c.text(r))
			}
			row(cells...)
		}
		if len(rows) > 1 {
			total[0] = "(total)"
			row(total...)
		}
	})
}
