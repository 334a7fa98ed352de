package report

import (
	"slices"

	"github.com/tidwall/btree"

	"github.com/admitd/admit/admission"
)

// page sums the usage of the lowest limit groups that sort after the group after. Once the page is full, adding a
// lower group drops the highest. The highest group thus only decreases, so a dropped group is never added again
// with a partial sum.
type page struct {
	after Group
	limit int
	rows  *btree.BTreeG[*Row]
	// probe and hint speed up the search for a group, which is mostly near the one before.
	probe Row
	hint  btree.PathHint
	// last is the row that was added to last. Most of the ledger's rows are in the same group as the one before.
	last *Row
}

func newPage(after Group, limit int) *page {
	less := func(a, b *Row) bool { return slices.Compare(a.Group, b.Group) < 0 }
	return &page{after: after, limit: limit, rows: btree.NewBTreeGOptions(less, btree.Options{NoLocks: true})}
}

// end returns the last group of a full page, or nil.
func (p *page) end() Group {
	if p.rows.Len() < p.limit {
		return nil
	}
	last, _ := p.rows.Max()
	return last.Group
}

func (p *page) mayHave(period string) bool {
	return (p.after == nil || period >= p.after[0]) && (p.end() == nil || period <= p.end()[0])
}

func (p *page) add(g Group, used *admission.UsageTotals) {
	if p.last != nil && slices.Equal(g, p.last.Group) {
		p.last.Add(used)
		return
	}
	if end := p.end(); slices.Compare(g, p.after) <= 0 || (end != nil && slices.Compare(g, end) > 0) {
		return
	}
	p.probe.Group = g
	row, ok := p.rows.GetHint(&p.probe, &p.hint)
	if !ok {
		row = &Row{Group: slices.Clone(g)}
		p.rows.SetHint(row, &p.hint)
		if p.rows.Len() > p.limit {
			p.rows.PopMax()
		}
	}
	row.Add(used)
	p.last = row
}
