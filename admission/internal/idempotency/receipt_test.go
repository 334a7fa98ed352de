package idempotency

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
)

// plainReceipts has the receipts by tenant and key.
type plainReceipts map[[2]string]Receipt

func (p plainReceipts) sorted() []Receipt {
	return slices.SortedFunc(maps.Values(p), func(a, b Receipt) int { return cmp.Or(cmp.Compare(a.Tenant, b.Tenant), cmp.Compare(a.Key, b.Key)) })
}

func TestReceiptsAgreeWithAMap(t *testing.T) {
	const retention = 5000
	r, s, plain := rand.New(rand.NewPCG(1, 2)), New(), plainReceipts{}
	s.SetDoneRetention(retention)
	draw := func() (tenant, key string) {
		n := r.IntN(3000)
		return fmt.Sprint("t", r.IntN(1+r.IntN(12))), fmt.Sprint(n, strings.Repeat("k", n%50*(n%11)))
	}
	var now logtime.Instant
	for round := range 30 {
		image, was := s.Snapshot(), plain.sorted()
		for range 700 {
			now++
			tenant, key := draw()
			old, stored := plain[[2]string{tenant, key}]
			want(t, "has a receipt", s.HasReceipt(tenant, key, now), stored && now-old.At < retention)
			added := Receipt{tenant, key, now, uint64(now) << 20}
			s.AddReceipt(&added)
			plain[[2]string{tenant, key}] = added
		}
		s.Expire(now, 1000)
		maps.DeleteFunc(plain, func(_ [2]string, r Receipt) bool { return now-r.At >= retention })
		gone, budget := fmt.Sprint("t", round%12), collection.Budget(1<<30)
		want(t, "the tenant is deleted", s.DeleteReceipts(gone, &budget), true)
		maps.DeleteFunc(plain, func(_ [2]string, r Receipt) bool { return r.Tenant == gone })

		want(t, "an earlier snapshot is unchanged", slices.Equal(slices.Collect(image.Receipts), was), true)
		want(t, "the receipts agree", slices.Equal(slices.Collect(s.Snapshot().Receipts), plain.sorted()), true)
		restored, older := New(), 0
		for _, r := range plain.sorted() {
			restored.AddReceipt(&r)
			if now-r.At >= retention/2 {
				older++
			}
		}
		want(t, "older receipts", s.ReceiptsOlderThan(retention/2, now, retention), older)
		for _, of := range []occupancy.Owner{{All: true}, {Tenant: "t0"}, {Tenant: gone}} {
			for _, packed := range []bool{false, true} {
				want(t, "the charge after a restore", restored.ReceiptBytes(of, packed), s.ReceiptBytes(of, packed))
			}
		}
	}
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func campaignKey(i int) string { return fmt.Sprintf("june/%07d", i) }

func randomKey(i int) string { return fmt.Sprintf("%016x%020d", uint64(i)*0x9e3779b97f4a7c15, i) }

func withReceipts(n, tenants int, key func(int) string) *Store {
	s := New()
	for i := range n {
		s.AddReceipt(&Receipt{fmt.Sprint("tenant-", i%tenants), key(i), logtime.Instant(1000*time.Hour) + logtime.Instant(i), 1<<32 + uint64(i)})
	}
	return s
}

func TestReceiptsAreChargedWhatTheyTake(t *testing.T) {
	const n = 50_000
	for _, c := range []struct {
		name    string
		tenants int
		key     func(int) string
		most    int64
	}{
		{"a campaign", 1, campaignKey, 50},
		{"random keys", 100, randomKey, 80},
		{"a tenant for each", n, campaignKey, 300},
	} {
		before := liveHeap()
		s := withReceipts(n, c.tenants, c.key)
		heap, charge := (liveHeap()-before)/n, s.ReceiptBytes(occupancy.Owner{All: true}, true)/n
		t.Logf("%s: heap %d, charge %d", c.name, heap, charge)
		if heap > charge+charge/16 || charge > c.most {
			t.Errorf("%s: a receipt takes %d bytes and is charged %d, want at most %d", c.name, heap, charge, c.most)
		}
	}
}

func BenchmarkAMillionReceipts(b *testing.B) {
	for name, key := range map[string]func(int) string{"campaign": campaignKey, "random": randomKey} {
		b.Run(name+"/add", func(b *testing.B) {
			for b.Loop() {
				withReceipts(1e6, 1, key)
			}
		})
		b.Run(name+"/restore", func(b *testing.B) {
			image := withReceipts(1e6, 1, key).Snapshot()
			for b.Loop() {
				s := New()
				for r := range image.Receipts {
					s.AddReceipt(&r)
				}
			}
		})
	}
}
