package usage

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/internal/dev/seeds"
)

func uuid(r *rand.Rand) string {
	return fmt.Sprintf("%08x-%04x-%04x-%04x-%012x", r.Uint32(), r.IntN(1<<16), r.IntN(1<<16), r.IntN(1<<16), r.Int64N(1<<48))
}

// drawText returns a text of any form, or one that nearly has a packed form.
func drawText(r *rand.Rand) string {
	id := uuid(r)
	digits := strings.ReplaceAll(id, "-", "")
	return []string{
		id, strings.ToUpper(id), id[:35], id[1:] + "0", id[:35] + "-", id[:8] + "0" + id[9:], digits, digits + "0000", digits[:r.IntN(32)],
		digits[:31] + "g", strings.Repeat("0", r.IntN(40)), strings.Repeat("é", r.IntN(600)), Other,
	}[r.IntN(13)]
}

func drawTotals(r *rand.Rand) (t Totals) {
	fill := func(numbers []*int64) {
		for _, n := range numbers {
			*n = []int64{0, 0, 0, 1, -1, r.Int64N(1000), r.Int64(), math.MinInt64, math.MaxInt64}[r.IntN(9)]
		}
	}
	fill(new(t.numbers())[:])
	for _, name := range []string{"0123456789abcdef", "cache_read", "gpu", "input", "money", "output"} {
		if r.IntN(4) == 0 {
			fill(new(t.meter(name).numbers())[:])
		}
	}
	return t
}

// modelled is a day, and a map with the rows that it should have.
type modelled struct {
	Day
	model map[Key]Totals
}

func (m *modelled) check(t *testing.T, tenants []string) {
	t.Helper()
	var want []Row
	var reloaded Day
	byTenant := map[string][]Row{}
	for _, k := range slices.SortedFunc(maps.Keys(m.model), func(a, b Key) int {
		return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Category, b.Category), cmp.Compare(a.Keys, b.Keys))
	}) {
		row := Row{k, m.model[k]}
		want, byTenant[k.Tenant] = append(want, row), append(byTenant[k.Tenant], row)
		reloaded.load(k, &row.Totals)
	}
	rowsOf := func(tenant string) (rows []Row) {
		for r := range m.Rows(tenant) {
			rows = append(rows, *r)
		}
		return rows
	}
	if !reflect.DeepEqual(rowsOf(""), want) || m.Len() != len(want) {
		t.Fatalf("the day's %d rows are not the model's %d", m.Len(), len(want))
	}
	if m.packedBytes() != reloaded.packedBytes() || m.keyBytes != reloaded.keyBytes {
		t.Fatalf("the day takes %d bytes, and %d after a restore", m.packedBytes(), reloaded.packedBytes())
	}
	for _, tenant := range tenants {
		if n := m.rows.count(tenant); n != len(byTenant[tenant]) || (tenant != "" && !reflect.DeepEqual(rowsOf(tenant), byTenant[tenant])) {
			t.Fatalf("the %d rows of tenant %q are not the model's %d", n, tenant, len(byTenant[tenant]))
		}
	}
	for _, c := range m.rows.chunks {
		small := slices.ContainsFunc(c.blocks, func(b string) bool { return len(b) < blockBytes })
		if (small && len(c.blocks) > 1) || (len(c.blocks) < chunkBlocks && len(m.rows.chunks) > 1) || len(c.blocks) >= 2*chunkBlocks {
			t.Fatalf("a chunk has %d blocks, or a block is too small", len(c.blocks))
		}
	}
}

// The table grows to many chunks and shrinks to nothing, while its earlier copies must stay as they were.
func TestTableAgreesWithAMap(t *testing.T) {
	for seed := range seeds.Range(3) {
		t.Logf("seed %d", seed)
		r, tenants := rand.New(rand.NewPCG(seed, 0)), []string{""}
		for range 200 {
			tenants = append(tenants, drawText(r))
		}
		m, keys, copies, chunks := modelled{model: map[Key]Totals{}}, []Key(nil), []modelled(nil), 0
		for step := 0; step < 6000 || len(keys) > 0; step++ {
			used, action := drawTotals(r), r.IntN(4)
			k := Key{tenants[r.IntN([]int{3, len(tenants)}[r.IntN(2)])], drawText(r), packed.Keys(drawText(r))}
			i := r.IntN(max(len(keys), 1))
			switch _, known := m.model[k]; {
			case step < 6000 && action < 2 && !known:
				if m.rows.addTo(k, &used) || m.rows.has(k) {
					t.Fatalf("%v exists before it is inserted", k)
				}
				m.load(k, &used)
				m.model[k], keys = used, append(keys, k)
			case len(keys) == 0:
			case action == 2:
				var sum Totals
				sum.Add(new(m.model[keys[i]]))
				sum.Add(&used)
				m.model[keys[i]] = sum
				m.rows.addTo(keys[i], &used)
				if got, _ := m.rows.get(keys[i]); !reflect.DeepEqual(got, sum) {
					t.Fatalf("got %v, want %v", got, sum)
				}
			default:
				m.delete(keys[i])
				delete(m.model, keys[i])
				keys = slices.Delete(keys, i, i+1)
			}
			chunks = max(chunks, len(m.rows.chunks))
			if step%500 == 0 {
				m.rows.share()
				copies = append(copies, modelled{m.Day, maps.Clone(m.model)})
			}
		}
		for _, c := range append(copies, m) {
			c.check(t, tenants)
		}
		if chunks < 5 {
			t.Errorf("the table had only %d chunks", chunks)
		}
	}
}
