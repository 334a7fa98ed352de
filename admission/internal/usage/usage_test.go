package usage

import (
	"fmt"
	"maps"
	"math"
	"testing"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
)

func newLedger(rows int64) *Ledger {
	l := new(Ledger)
	l.Configure(policy.Usage{Enabled: true, By: "a,model,", RowsPerDay: rows}.WithDefaults(), "", 0)
	return l
}

func costs(s *Snapshot) map[Key]int64 {
	all := map[Key]int64{}
	for r := range s.today.Rows("") {
		all[r.Key] = r.Amount("money")
	}
	return all
}

func TestFoldingKeepsTotalsAndSharesTheRows(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.IntRange(1, 12).Draw(t, "limit")
		l, truth := newLedger(int64(limit)), map[Key]int64{}
		for _, n := range rapid.SliceOfN(rapid.IntRange(0, 39), 30, 100).Draw(t, "records") {
			k, before := Key{Tenant: fmt.Sprint(n / 10), Category: fmt.Sprint(n % 10)}, l.Snapshot()
			was := costs(before)
			l.Record(k, &Totals{Meters: []Meter{{Name: "money", Amount: int64(n + 1)}}}, 0)
			if truth[k] += int64(n + 1); !maps.Equal(was, costs(before)) {
				t.Fatal("a snapshot has changed")
			}
		}
		rows, missing, wanted, total := costs(l.Snapshot()), map[string]int64{}, map[string]int{}, int64(0)
		for k, n := range truth {
			missing[k.Tenant], wanted[k.Tenant], total = missing[k.Tenant]+n, wanted[k.Tenant]+1, total+n
		}
		for k, n := range rows {
			missing[k.Tenant], total = missing[k.Tenant]-n, total-n
		}
		for k, n := range rows {
			switch {
			case k.Tenant == Other && len(wanted) > limit:
				delete(rows, k)
			case missing[k.Tenant] != 0, k.Category != Other && n != truth[k]:
				t.Fatalf("%v is not exact in %v", k, rows)
			case k.Category == Other && wanted[k.Tenant] <= limit/len(wanted):
				t.Fatalf("%v is folded within its share in %v", k, rows)
			}
		}
		if total != 0 || len(rows) > limit {
			t.Fatalf("%d is lost in %d rows", total, len(rows))
		}
	})
}

func TestARowHasOnlyItsKeysAndDoesNotOverflow(t *testing.T) {
	l := newLedger(10)
	for _, other := range []string{"b", "z", "A"} {
		keys := packed.NewKeys(map[string]string{"a": "1:,=", "model": "m", other: "x:y"})
		l.Record(Key{Keys: keys}, &Totals{Meters: []Meter{{Name: "money", Amount: math.MaxInt64 - 1}}}, 0)
	}
	if got := costs(l.Snapshot()); !maps.Equal(got, map[Key]int64{{Keys: "a=4:1:,=,model=1:m,"}: math.MaxInt64}) {
		t.Errorf("got %v", got)
	}
}
