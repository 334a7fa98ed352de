package finished

import (
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/admitd/admit/admission/internal/policy"
)

// plainLog is a Log without indexes, newest first.
type plainLog []Job

func (p plainLog) add(j Job, most int) plainLog {
	j.Seq = 1
	if len(p) > 0 {
		j.Seq += p[0].Seq
	}
	p = slices.DeleteFunc(p, func(old Job) bool { return old.Tenant == j.Tenant && old.Key == j.Key })
	if lane := slices.DeleteFunc(slices.Clone(p), func(old Job) bool { return old.Lane != j.Lane }); len(lane) == most {
		held := map[string]int{}
		for _, old := range lane {
			held[old.Tenant]++
		}
		loser := slices.MaxFunc(lane, func(a, b Job) int {
			return cmp.Or(cmp.Compare(held[a.Tenant], held[b.Tenant]), cmp.Compare(a.Tenant, b.Tenant))
		}).Tenant
		if oldest := lane[len(lane)-1].Tenant; held[oldest] == held[loser] {
			loser = oldest
		}
		last := len(p) - 1
		for p[last].Tenant != loser || p[last].Lane != j.Lane {
			last--
		}
		p = slices.Delete(p, last, last+1)
	}
	return slices.Insert(p, 0, j)
}

func (p plainLog) list(f Filter, limit int) []Job {
	p = slices.DeleteFunc(slices.Clone(p), func(j Job) bool {
		return cmp.Or(f.Tenant, j.Tenant) != j.Tenant || cmp.Or(f.Key, j.Key) != j.Key || f.Before > 0 && j.Seq >= f.Before
	})
	return p[:min(limit, len(p))]
}

func TestEveryPageAgreesWithAPlainList(t *testing.T) {
	const most = 4
	cfg := policy.FinishedJobs{Enabled: true, MaxCount: most, MaxAge: time.Hour}
	tenants, keys := []string{"", "a", "b", "c"}, []string{"", "1", "2", "3", "4"}
	rapid.Check(t, func(t *rapid.T) {
		var log Log
		var plain plainLog
		log.Configure(cfg)
		for step := range 40 {
			j := Job{Tenant: rapid.SampledFrom(tenants[1:]).Draw(t, "tenant"), Key: rapid.SampledFrom(keys[1:]).Draw(t, "key")}
			j.Lane = rapid.SampledFrom([]string{"otp", "bulk"}).Draw(t, "lane")
			log.Add(j)
			plain = plain.add(j, most)
			if rapid.Bool().Draw(t, "restore") {
				snapshot := log.Snapshot()
				log = Log{}
				log.Configure(cfg)
				for j := range snapshot.Jobs() {
					if err := log.Restore(j); err != nil {
						t.Fatal(err)
					}
				}
			}
			f := Filter{
				Tenant: rapid.SampledFrom(tenants).Draw(t, "of tenant"), Key: rapid.SampledFrom(keys).Draw(t, "of key"),
				Before: rapid.Uint64Range(0, uint64(step)+2).Draw(t, "before"),
			}
			limit := rapid.IntRange(1, 2*most).Draw(t, "limit")
			got, _ := log.List(f, limit, 0)
			want := plain.list(f, limit)
			if !slices.EqualFunc(got, want, func(a *Job, b Job) bool { return *a == b }) {
				t.Fatalf("%+v: got %v, want %v", f, got, want)
			}
		}
	})
}

func TestAPrefixSearchContinuesThroughEveryLane(t *testing.T) {
	var log Log
	log.Configure(policy.FinishedJobs{Enabled: true, MaxAge: time.Hour})
	var want []string
	for i := range 3 * scanLimit {
		j := Job{Tenant: "a", Key: fmt.Sprint("other-", i), Lane: "bulk"}
		if i%1000 == 0 {
			j.Key, j.Lane = fmt.Sprint("match-", i), []string{"bulk", "otp"}[i/1000%2]
			want = slices.Insert(want, 0, j.Key)
		}
		log.Add(j)
	}
	for _, tenant := range []string{"", "a"} {
		var got []string
		calls := 0
		for f := (Filter{Tenant: tenant, KeyPrefix: "match-"}); calls == 0 || f.Before != 0; calls++ {
			var jobs []*Job
			jobs, f.Before = log.List(f, 100, 0)
			for _, j := range jobs {
				got = append(got, j.Key)
			}
		}
		if !slices.Equal(got, want) || calls != 3 {
			t.Errorf("tenant %q: %d calls found %v, want 3 calls and %v", tenant, calls, got, want)
		}
	}
}
