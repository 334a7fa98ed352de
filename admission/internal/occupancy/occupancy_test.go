package occupancy

import "testing"

// fill adds rows of a tenant until the table refuses one, and returns how many it accepted.
func fill(t *Table, tenant string, l Limit) (n int64) {
	for ; t.Accepts(tenant, 1, l); n++ {
		t.Add(tenant, 1)
	}
	return n
}

func TestTenantsFillATableInTurn(t *testing.T) {
	type turn struct {
		tenant string
		limit  Limit
		want   int64
	}
	top, lower := LimitOf(100), LimitOf(100).LeavingTenth()
	for name, turns := range map[string][]turn{
		"a tenth more":                        {{"a", top, 100}, {"b", top, 10}, {"c", top, 0}, {"a", top, 0}},
		"at least one":                        {{"a", LimitOf(1), 1}, {"b", LimitOf(1), 1}, {"c", LimitOf(1), 0}},
		"a lower lane after the top lane":     {{"a", top, 100}, {"b", lower, 9}, {"c", top, 1}},
		"the top lane after lower lanes":      {{"a", lower, 90}, {"b", lower, 19}, {"c", top, 1}},
		"an equal share ends the overflow":    {{"a", Limit{9, 100}, 9}, {"b", Limit{9, 100}, 5}, {"c", Limit{9, 100}, 3}},
		"one tenant keeps to the lower limit": {{"a", lower, 90}, {"a", top, 10}},
	} {
		var table Table
		for i, turn := range turns {
			if got := fill(&table, turn.tenant, turn.limit); got != turn.want {
				t.Errorf("%s: turn %d added %d rows, want %d", name, i, got, turn.want)
			}
		}
	}
}

func TestATenantWithoutRowsHasNoShare(t *testing.T) {
	var table Table
	table.Add("a", 3)
	table.Add("b", 1)
	if table.BelowShare("a", 0, 4) {
		t.Error("3 of 4 rows are below the share of one tenant in two")
	}
	table.Add("b", -1)
	if !table.BelowShare("a", 0, 4) || table.Total() != 3 {
		t.Errorf("a tenant that left still counts: %+v", table)
	}
}
