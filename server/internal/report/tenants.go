package report

import (
	"container/heap"
	"context"
	"iter"
	"slices"
	"sort"
	"strings"

	"github.com/admitd/admit/admission"
)

// TenantRanking finds a query's Top tenants, and sums the rest. Each day's rows are in the order of their tenants, so it
// sums one tenant at a time. It needs no memory for the others, and can pause between any two.
type TenantRanking struct {
	// next is the tenant at which to continue.
	next string
	// top is sorted by the measure, highest first, and then by tenant. lowest is the measure of its last row.
	top    []*Row
	lowest int64
	other  *Row
}

// Advance continues the ranking, and reports whether it is complete. It pauses at the first new tenant after that many
// rows. Each call may get a later copy of the ledger, but q must stay the same.
func (r *TenantRanking) Advance(ctx context.Context, q *Query, ledger *admission.UsageLedger, rows int) (complete bool) {
	var sum admission.UsageTotals
	summing := false
	for tenant, used := range byTenant(ctx, q.days(ledger), r.next) {
		if summing && tenant != r.next {
			r.add(q, r.next, &sum)
			if rows <= 0 {
				r.next = strings.Clone(tenant) // it shares the memory of the ledger's rows
				return false
			}
			sum = admission.UsageTotals{Meters: sum.Meters[:0]}
		}
		r.next, summing = tenant, true
		sum.Add(used)
		rows--
	}
	if summing {
		r.add(q, r.next, &sum)
	}
	return true
}

func (r *TenantRanking) add(q *Query, tenant string, sum *admission.UsageTotals) {
	measure := q.Measure(sum)
	if tenant == admission.UsageOther || (len(r.top) == q.Top && measure <= r.lowest) {
		r.addOther(sum)
		return
	}
	if len(r.top) == q.Top {
		r.addOther(&r.top[q.Top-1].UsageTotals)
		r.top = r.top[:q.Top-1]
	}
	row := &Row{Group: Group{"", strings.Clone(tenant)}}
	row.Add(sum)
	at := sort.Search(len(r.top), func(i int) bool { return measure > q.Measure(&r.top[i].UsageTotals) })
	r.top = slices.Insert(r.top, at, row)
	r.lowest = q.Measure(&r.top[len(r.top)-1].UsageTotals)
}

func (r *TenantRanking) addOther(sum *admission.UsageTotals) {
	if r.other == nil {
		r.other = &Row{Group: Group{"", admission.UsageOther}}
	}
	r.other.Add(sum)
}

// Rows returns the top tenants, and then admission.UsageOther if there are more. They are grouped by Tenant alone.
func (r *TenantRanking) Rows() []*Row {
	if r.other == nil {
		return r.top
	}
	return append(slices.Clip(r.top), r.other)
}

type tenantRows = iter.Seq2[string, *admission.UsageTotals]

// byTenant yields the rows of all days in the order of their tenants, from a tenant on, until ctx ends.
func byTenant(ctx context.Context, days []day, from string) tenantRows {
	rowsOf := func(d day) tenantRows {
		return func(yield func(string, *admission.UsageTotals) bool) {
			for r := range untilCancelled(ctx, d.From(from)) {
				if !yield(r.Tenant, &r.Totals) {
					return
				}
			}
		}
	}
	if len(days) == 1 { // merging would double the cost of a scrape
		return rowsOf(days[0])
	}
	return func(yield func(string, *admission.UsageTotals) bool) {
		var open cursors
		for _, d := range days {
			next, stop := iter.Pull2(rowsOf(d))
			defer stop()
			if c := (&cursor{next: next}); c.advance() {
				heap.Push(&open, c)
			}
		}
		for len(open) > 0 && yield(open[0].tenant, open[0].used) {
			if open[0].advance() {
				heap.Fix(&open, 0)
			} else {
				heap.Pop(&open)
			}
		}
	}
}

// cursor is the next row of a day.
type cursor struct {
	tenant string
	used   *admission.UsageTotals
	next   func() (string, *admission.UsageTotals, bool)
}

func (c *cursor) advance() (ok bool) {
	c.tenant, c.used, ok = c.next()
	return ok
}

// cursors is a heap whose first cursor has the lowest tenant.
type cursors []*cursor

func (h cursors) Len() int           { return len(h) }
func (h cursors) Less(i, j int) bool { return h[i].tenant < h[j].tenant }
func (h cursors) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *cursors) Push(x any)        { *h = append(*h, x.(*cursor)) }
func (h *cursors) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}
