package finished

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/policy"
)

func newLog(maxCount int64) *Log {
	l := new(Log)
	l.ChargePacked(true)
	l.Configure(policy.FinishedJobs{Enabled: true, MaxCount: maxCount})
	return l
}

func restore(t testing.TB, s *Snapshot) *Log {
	l := newLog(0)
	for j := range s.Jobs() {
		if err := l.Restore(j); err != nil {
			t.Fatal(err)
		}
	}
	return l
}

func randomJob(r *rand.Rand) Job {
	text := func(kinds int) string {
		n := r.IntN(kinds)
		return strings.Repeat(fmt.Sprint(n), n%7*n%90)
	}
	wall := func() logtime.Wall {
		return []logtime.Wall{0, math.MinInt64, math.MaxInt64, logtime.Wall(r.Uint64())}[r.IntN(4)]
	}
	return Job{
		Tenant: fmt.Sprint("t", r.IntN(1+r.IntN(20))), Key: "k" + text(900), Lane: []string{"", "bulk"}[r.IntN(2)], Category: text(5),
		WorkerID: text(300), FailureCode: text(3), EarlierCode: text(2), Outcome: Outcome(1 + r.IntN(3)), Attempts: r.Int32(),
		Throttles: uint16(r.Uint32()), DueAt: wall(), StartedAt: wall(), FinishedAt: wall(),
	}
}

// These lanes are long enough to fill pages and to split the indexes' leaves.
func TestALargeLogAgreesWithAPlainList(t *testing.T) {
	const most = 700
	r, log, plain := rand.New(rand.NewPCG(1, 2)), newLog(most), plainLog{}
	for round := range 12 {
		image, was := log.Snapshot(), slices.Clone(plain)
		for range 200 {
			j := randomJob(r)
			j.At = logtime.Instant(round)
			log.Add(j)
			plain = plain.add(j, most)
		}
		gone := fmt.Sprint("t", 5+round%9)
		log.DeleteTenant(gone, new(collection.Budget(1<<30)))
		plain = slices.DeleteFunc(plain, func(j Job) bool { return j.Tenant == gone })

		slices.SortStableFunc(was, func(a, b Job) int { return cmp.Compare(a.Lane, b.Lane) })
		if !slices.Equal(slices.Collect(image.Jobs()), was) {
			t.Fatalf("round %d: an earlier snapshot has changed", round)
		}
		for range 100 {
			j := randomJob(r)
			f := Filter{[]string{"", j.Tenant}[r.IntN(2)], []string{"", j.Key}[r.IntN(2)], "", r.Uint64N(2) * r.Uint64N(plain[0].Seq)}
			limit := 1 + r.IntN([]int{3, 2 * most}[r.IntN(2)])
			got, _ := log.List(f, limit, 0)
			if !slices.EqualFunc(got, plain.list(f, limit), func(a *Job, b Job) bool { return *a == b }) {
				t.Fatalf("round %d: the page of %d for %+v differs", round, limit, f)
			}
		}
		twin := restore(t, log.Snapshot())
		for _, packed := range []bool{false, true} {
			log.ChargePacked(packed)
			twin.ChargePacked(packed)
			for _, of := range []occupancy.Owner{{All: true}, {Tenant: "t0"}, {Tenant: gone}} {
				if got, want := twin.Bytes(of), log.Bytes(of); got != want {
					t.Fatalf("round %d: %+v is charged %d after a restore, and %d before", round, of, got, want)
				}
			}
		}
	}
	for range plain {
		log.Evict(func(string) int { return 0 })
	}
	if bytes := log.Bytes(occupancy.Owner{All: true}); bytes != 0 {
		t.Errorf("an empty log is charged %d", bytes)
	}
}

func TestKeysWithOneHashStayApart(t *testing.T) {
	keys, l := []string{"costarring", "liquid"}, newLog(0)
	_, first := l.byKey.shardOf(keys[0])
	if _, second := l.byKey.shardOf(keys[1]); first != second {
		t.Fatal("the keys do not collide")
	}
	for _, key := range slices.Repeat(keys, 2) {
		l.Add(Job{Tenant: "a", Key: key})
	}
	for _, key := range keys {
		for _, tenant := range []string{"", "a"} {
			if found, _ := l.List(Filter{Tenant: tenant, Key: key}, 9, 0); len(found) != 1 || found[0].Key != key {
				t.Errorf("%q of tenant %q: found %v", key, tenant, found)
			}
		}
	}
}

func TestEvictionFreesTheHeap(t *testing.T) {
	before, l := liveHeap(), newLog(0)
	for i := range 60_000 {
		l.Add(email(i))
	}
	for l.RecordsOf("acme") > 6000 {
		l.Evict(func(string) int { return 0 })
	}
	if heap, charge := liveHeap()-before, l.Bytes(occupancy.Owner{All: true}); heap > charge+charge/4 {
		t.Errorf("a tenth of the records take %d bytes, and are charged %d", heap, charge)
	}
}

func TestRestoreRefusesARepeatedRecord(t *testing.T) {
	for _, second := range []Job{{Tenant: "a", Key: "k", Seq: 1}, {Tenant: "a", Key: "other", Seq: 2}} {
		l := newLog(0)
		if l.Restore(Job{Tenant: "a", Key: "k", Seq: 2}) != nil || l.Restore(second) == nil {
			t.Errorf("want only the first record to be restored, and not %+v", second)
		}
	}
}

// email is the record of a campaign's job that waited an hour.
func email(i int) Job {
	now := logtime.Wall(1.8e18).Add(time.Duration(i) * time.Millisecond)
	return Job{
		Tenant: "acme", Key: fmt.Sprintf("june/%07d", i), Category: "newsletter", Lane: "bulk", WorkerID: fmt.Sprint("mailer-7d9f8b6c5d-x2k4p-", i%16),
		Outcome: Done, Attempts: 1, DueAt: now.Add(-time.Hour), StartedAt: now.Add(-time.Second), FinishedAt: now, At: logtime.Instant(i),
	}
}

func withRandomKey(i int) Job {
	j := email(i)
	j.Key = fmt.Sprintf("%016x%020d", uint64(i)*0x9e3779b97f4a7c15, i)
	return j
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestTheDefaultSizeFollowsTheCharges(t *testing.T) {
	const earlierDefault = 100_000
	l := new(Log)
	l.Configure(policy.FinishedJobs{Enabled: true})
	for i := range earlierDefault + 20 {
		if i == earlierDefault+10 {
			l.ChargePacked(true)
		}
		l.Add(email(i))
	}
	if got := l.RecordsOf("acme"); got != earlierDefault+10 {
		t.Errorf("%d records, want the earlier default and the 10 that came after the upgrade", got)
	}
}

func TestRecordsAreChargedWhatTheyTake(t *testing.T) {
	const n = 30_000
	for _, c := range []struct {
		name   string
		change func(j *Job, i int)
		most   int64
	}{
		{"a campaign", func(*Job, int) {}, 100},
		{"random keys", func(j *Job, i int) { *j = withRandomKey(i) }, 120},
		{"long failure codes", func(j *Job, i int) { j.FailureCode = fmt.Sprintf("%0128d", i) }, 240},
		{"a worker for each", func(j *Job, i int) { j.WorkerID = fmt.Sprintf("%0100d", i) }, 300},
		{"a tenant for each", func(j *Job, i int) { j.Tenant = fmt.Sprint("tenant-", i) }, 330},
	} {
		before, l := liveHeap(), newLog(n)
		for i := range 2 * n { // the second half replaces the first
			j := email(i)
			c.change(&j, i)
			l.Add(j)
		}
		heap, charge := (liveHeap()-before)/n, l.Bytes(occupancy.Owner{All: true})/n
		t.Logf("%s: heap %d, charge %d", c.name, heap, charge)
		if heap > charge+charge/16 || charge > c.most {
			t.Errorf("%s: a record takes %d bytes and is charged %d, want at most %d", c.name, heap, charge, c.most)
		}
	}
}

func BenchmarkAMillionRecords(b *testing.B) {
	const n = 1_000_000
	for name, job := range map[string]func(int) Job{"campaign": email, "random": withRandomKey} {
		before, l, added := liveHeap(), newLog(n), 0
		for ; added < n; added++ {
			l.Add(job(added))
		}
		heap := (liveHeap() - before) / n
		b.Run(name+"/add", func(b *testing.B) {
			for ; b.Loop(); added++ {
				l.Add(job(added))
			}
			b.ReportMetric(float64(heap), "heap-B/record")
		})
		key := job(added - n/2).Key
		for kind, f := range map[string]Filter{"lookup": {Tenant: "acme", Key: key}, "search": {Key: key}, "page": {Tenant: "acme", Before: uint64(added - n/2)}} {
			b.Run(name+"/"+kind, func(b *testing.B) {
				for b.Loop() {
					l.List(f, 100, 0)
				}
			})
		}
		b.Run(name+"/restore", func(b *testing.B) {
			for b.Loop() {
				restore(b, l.Snapshot())
			}
		})
	}
}
