package usage

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/internal/dev/seeds"
)

func liveHeap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func openDay(l *Ledger, day int) {
	start := time.Duration(day) * 24 * time.Hour
	l.OpenDay(logtime.Wall(start+24*time.Hour), logtime.Instant(start), logtime.Wall(start))
}

func charge(l *Ledger) int64 { return l.Bytes(occupancy.Owner{All: true}) }

func TestTheChargeCoversTheHeap(t *testing.T) {
	const customers, days, slack = 5000, 4, 8 << 10
	plain := Totals{Grants: 500, Done: 500, Cost: 500}
	for name, c := range map[string]struct {
		key  func(r *rand.Rand, i int) Key
		used Totals
		most int64 // bytes for a row of a closed day
	}{
		"UUIDs":              {func(r *rand.Rand, _ int) Key { return Key{Tenant: uuid(r)} }, plain, 35},
		"short IDs in order": {func(_ *rand.Rand, i int) Key { return Key{Tenant: fmt.Sprintf("cus_%014d", i)} }, plain, 40},
		"a model and three meters": {
			func(r *rand.Rand, _ int) Key { return Key{Tenant: uuid(r), Keys: "model=6:gpt-4o,"} },
			Totals{Grants: 50, Done: 50, SlotMicros: 1e8, Cost: 1e5, Meters: []Meter{{Name: "input", Amount: 8e4}, {Name: "money", Amount: 4e5}, {Name: "output", Amount: 2e4}}},
			80,
		},
		"long keys": {func(r *rand.Rand, i int) Key {
			return Key{Tenant: fmt.Sprint("t", i), Keys: packed.NewKeys(map[string]string{"a": strings.Repeat("u", r.IntN(800))})}
		}, plain, 600},
	} {
		t.Run(name, func(t *testing.T) {
			r, keys := rand.New(rand.NewPCG(seeds.First(), 0)), make([]Key, customers)
			for i := range keys {
				keys[i] = c.key(r, i)
			}
			l := newLedger(customers)
			l.ChargePacked(true)
			base := liveHeap()
			covered := func(when string) (heap int64) {
				heap = liveHeap() - base
				if heap > charge(l)+slack {
					t.Errorf("%s, the heap is %d bytes and the charge %d", when, heap, charge(l))
				}
				return heap
			}
			for day := range days {
				openDay(l, day)
				for i := range 2 * customers { // the second round replaces every block
					l.Record(keys[i%customers].clone(), &c.used, 0)
				}
				covered("with a day open")
			}
			open := charge(l) - l.pastBytes
			openDay(l, days)
			heap, closed := covered("with all days closed"), charge(l)/(customers*days)
			t.Logf("a row is charged %d bytes today, and %d later, when it takes %d", open/customers, closed, heap/(customers*days))
			if closed > c.most {
				t.Errorf("a row of a closed day is charged %d bytes, want at most %d", closed, c.most)
			}
			for i, k := range keys {
				if i%20 != 0 {
					l.DeleteTenant(k.Tenant, new(collection.Budget(1000)))
				}
			}
			covered("after most tenants are deleted")
			runtime.KeepAlive(keys)
		})
	}
}

func TestOnlyALegacyLedgerFoldsWhenCrowded(t *testing.T) {
	for chargePacked, want := range map[bool]int64{false: 1, true: 3} {
		l := newLedger(10)
		l.ChargePacked(chargePacked)
		l.SetCrowded(true)
		for _, category := range []string{"a", "b", "c"} {
			l.Record(Key{Tenant: "acme", Category: category}, &Totals{Grants: 1}, 0)
		}
		if got := l.RowsToday(); got != want {
			t.Errorf("with ChargePacked(%t): %d rows, want %d", chargePacked, got, want)
		}
	}
}

func TestTheForecastIsTheSizeAtFullRetention(t *testing.T) {
	for _, chargePacked := range []bool{false, true} {
		l := newLedger(100)
		l.ChargePacked(chargePacked)
		var forecast int64
		for day := range 420 {
			openDay(l, day)
			for i := range []int{20, 20, 20, 20, 20, 2, 2}[day%7] {
				l.Record(Key{Tenant: fmt.Sprint("tenant-", i)}, &Totals{Grants: 1}, 0)
			}
			if day == 7 {
				forecast = l.Forecast()
			}
		}
		if size := charge(l); forecast < size*98/100 || forecast > size*102/100 {
			t.Errorf("with ChargePacked(%t): the forecast after a week was %d bytes, and the size is %d", chargePacked, forecast, size)
		}
	}
}

// A restored ledger works PastBytes out from its rows, so every change to a past day must keep it the same.
func TestPastBytesFollowTheRows(t *testing.T) {
	tenants := []string{"", "a", "b", "0123456789abcdef"}
	rapid.Check(t, func(t *rapid.T) {
		l, day := newLedger(1000), 0
		openDay(l, day)
		key := func(t *rapid.T) Key {
			return Key{Tenant: rapid.SampledFrom(tenants).Draw(t, "tenant"), Category: strings.Repeat("c", 1630+rapid.IntRange(0, 3).Draw(t, "row"))}
		}
		t.Repeat(map[string]func(*rapid.T){
			"record": func(t *rapid.T) {
				for range 6 {
					l.Record(key(t), &Totals{Grants: 1}, 0)
				}
			},
			"open": func(t *rapid.T) {
				day = max(day+rapid.SampledFrom([]int{1, 1, -1, 200}).Draw(t, "days"), 0)
				openDay(l, day)
			},
			"correct": func(t *rapid.T) {
				for d := range l.Snapshot().Days() {
					if k := key(t); d.rows.has(k) {
						l.Correct(d.End, k, 1<<40, "")
					}
				}
			},
			"delete": func(t *rapid.T) {
				l.DeleteTenant(rapid.SampledFrom(tenants[1:]).Draw(t, "tenant"), new(collection.Budget(rapid.IntRange(1, 6).Draw(t, "rows")*collection.RowCost)))
			},
			"": func(t *rapid.T) {
				twin := newLedger(1000)
				for d := range l.Snapshot().Days() {
					_ = twin.RestoreDay(d.Period)
					for r := range d.Rows("") {
						_ = twin.RestoreRow(r.Key, r.Totals)
					}
				}
				for _, id := range tenants {
					if got, want := l.PastBytes(id), twin.PastBytes(id); got != want {
						t.Fatalf("%q has %d bytes, and %d after a restore", id, got, want)
					}
				}
			},
		})
	})
}
