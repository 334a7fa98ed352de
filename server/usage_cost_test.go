package server

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/calendar"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
	"github.com/admitd/admit/server/internal/apitest"
	"github.com/admitd/admit/server/internal/report"
)

// customerStore serves a state whose pool "llm" has many idle customers with a monthly quota of 1,000.
type customerStore struct {
	Store
	state *admission.State
	now   time.Time
	// views counts the calls of ViewAt, each of which reads a bounded part of the state. onView runs before each.
	views  atomic.Int64
	onView func()
}

func customerName(i int) string { return fmt.Sprintf("customer-%07d", i) }

// newCustomerStore has each customer spend 1 to 1,000 in one call, so that 201 in a thousand have passed 80%.
func newCustomerStore(customers int, metricsTenants int64) *customerStore {
	s := &customerStore{Store: apitest.NewStore(), state: admission.NewAt(admission.LatestLevel()), now: february2, onView: func() {}}
	n := int64(customers)
	s.apply(admission.ApplyPolicy{Policy: admission.Policy{Pools: []admission.PoolPolicy{{
		Name: "llm", Usage: admission.UsagePolicy{Enabled: true, MetricsTenants: metricsTenants},
		Limits:  admission.LimitsPolicy{Tenants: n, NewTenantsPerSecond: n},
		Buckets: []admission.BucketPolicy{{Name: "quota", Scope: admission.ScopeTenant, Capacity: 1000, Calendar: admission.Calendar{Window: admission.WindowMonth}}},
	}}}})
	for i := range customers {
		s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(i), RateOnly: true, Cost: int64(1 + i*7%1000)})
	}
	return s
}

func (s *customerStore) apply(ops ...admission.Op) {
	w := admission.Wall(s.now.UnixNano())
	s.state.Apply(admission.Entry{Index: s.state.Index() + 1, T: admission.Instant(s.now.Sub(february2)), W: w, Ops: ops, Boundaries: calendar.Boundaries(s.state.MissingBoundaries(w, ops), w)})
}

func (s *customerStore) Image() *admission.Image { return s.state.Snapshot() }

func (s *customerStore) ViewAt(_ raftstore.ReadPoint, fn func(*admission.State, admission.Instant, admission.Wall)) {
	s.views.Add(1)
	s.onView()
	at, w := s.state.Now()
	fn(s.state, at, w)
}

func (s *customerStore) usage() *usageService {
	return &usageService{longReads: newLongReads(reads{replica: s}), store: s}
}

// registry has the collectors that read the state in every scrape.
func (s *customerStore) registry() *prometheus.Registry {
	reg := prometheus.NewRegistry()
	reg.MustRegister(newStateCollector(s), &budgetCollector{replica: s}, &oldestDueCollector{replica: s}, memoryCollector{s}, consumerCollector{s},
		workerCollector{newWorkerWatch(s), newTrafficCounter(s)})
	return reg
}

func topTen() *admitv1.GetUsageRequest {
	return &admitv1.GetUsageRequest{Pool: "llm", By: []string{"tenant"}, Top: 10, Stale: true}
}

func TestAScrapeCountsBudgetsInBoundedSteps(t *testing.T) {
	s := newCustomerStore(25_000, 0)
	c := &budgetCollector{replica: s}
	reg := prometheus.NewRegistry()
	reg.MustRegister(c)
	scrape := func(times int) (warned []float64) {
		for range times {
			s.views.Store(0)
			var n float64
			for _, f := range apitest.Succeeds(reg.Gather())(t) {
				n = f.GetMetric()[1].GetGauge().GetValue() // "80" sorts after "100"
			}
			warned = append(warned, n)
			if views := s.views.Load(); views > budgetPagesPerScrape+2 {
				t.Errorf("a scrape read the state %d times", views)
			}
		}
		return warned
	}
	if got, want := fmt.Sprint(scrape(6)), "[2010 4020 5025 5025 5025 5025]"; got != want {
		t.Errorf("two passes count %s, want %s", got, want)
	}
	scrape(1) // a reset also clears what the current pass has counted
	s.now = s.now.AddDate(0, 1, 0)
	s.apply()
	if got, want := fmt.Sprint(scrape(3)), "[0 0 0]"; got != want {
		t.Errorf("the pass after a reset counts %s, want %s", got, want)
	}
}

func TestAScrapeReadsUsageInBoundedSteps(t *testing.T) {
	s := newCustomerStore(100_000+1000, 2)
	reg := prometheus.NewRegistry()
	reg.MustRegister(&usageCollector{replica: s})
	scrape := func(want string) {
		t.Helper()
		var got []string
		for _, f := range apitest.Succeeds(reg.Gather())(t) {
			for _, m := range f.GetMetric() {
				if f.GetName() == "admit_usage_today_cost" {
					got = append(got, fmt.Sprintf("%s=%.0f", m.GetLabel()[1].GetValue(), m.GetGauge().GetValue()))
				}
			}
		}
		if fmt.Sprint(got) != want {
			t.Errorf("got %v, want %s", got, want)
		}
	}
	const first = "[(other)=50548500 customer-0000857=1000 customer-0001857=1000]"
	scrape("[]")
	scrape(first)
	s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(0), RateOnly: true, Cost: 999})
	scrape(first)
	scrape("[(other)=50549499 customer-0000000=1000 customer-0000857=1000]")

	s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(1), RateOnly: true, Cost: 1})
	apitest.Succeeds(reg.Gather())(t) // the day ends in the middle of a pass
	s.now = s.now.AddDate(0, 0, 1)
	s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(1), RateOnly: true, Cost: 5})
	scrape("[customer-0000001=5]")
}

func TestTheTopTenantsNeedNoMemoryForEachCustomer(t *testing.T) {
	const customers = 20_000
	s := newCustomerStore(customers, 0)
	// The highest sum is not the highest of any day, and the days have different tenants.
	for day := range 3 {
		s.now = s.now.AddDate(0, 0, 1)
		s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(day), RateOnly: true, Cost: 500})
		s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(5000), RateOnly: true, Cost: 333})
	}
	req, usage := topTen(), s.usage()
	req.Top = 7
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	resp := apitest.Succeeds(usage.GetUsage(t.Context(), req))(t)
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; bytes > 20*customers {
		t.Errorf("allocated %d bytes", bytes)
	}
	var got string
	for _, r := range resp.GetRows() {
		got += fmt.Sprint(strings.TrimPrefix(r.GetGroup()["tenant"], "customer-000"), "=", r.GetCost(), " ")
	}
	if want := "(other)=10005499 0857=1000 1857=1000 2857=1000 3857=1000 4857=1000 5000=1000 5857=1000 "; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestListBudgetsAllocatesNothingForEachCustomer(t *testing.T) {
	const customers = 5000
	usage := newCustomerStore(customers, 0).usage()
	var resp *admitv1.ListBudgetsResponse
	allocs := testing.AllocsPerRun(1, func() {
		resp = apitest.Succeeds(usage.ListBudgets(t.Context(), &admitv1.ListBudgetsRequest{Pool: "llm", Limit: 6, Stale: true}))(t)
	})
	if allocs > customers/10 {
		t.Errorf("%.0f allocations", allocs)
	}
	got := fmt.Sprint(resp.GetTotal())
	for _, b := range resp.GetBudgets() {
		got += fmt.Sprint(" ", b.GetTenant()[len("customer-000"):], "=", b.GetSpent())
	}
	if want := "5000 0857=1000 1857=1000 2857=1000 3857=1000 4857=1000 0714=999"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestACancelledReadStops(t *testing.T) {
	const customers = 10_000
	s := newCustomerStore(customers, 0)

	ctx, cancel := context.WithCancel(t.Context())
	rows := 0
	q := report.Query{From: "2027-02-02", To: "2027-02-02", By: []string{report.Tenant}, Top: 10, Limit: 11, Measure: func(*admission.UsageTotals) int64 {
		rows++
		cancel()
		return 0
	}}
	ledger, _ := s.Image().Usage("llm")
	if _, err := q.Run(ctx, ledger); !errors.Is(err, context.Canceled) || rows > customers/2 {
		t.Errorf("a usage report read %d rows: %v", rows, err)
	}

	ctx, cancel = context.WithCancel(t.Context())
	defer cancel()
	s.views.Store(0)
	s.onView = func() {
		if s.views.Load() == 3 {
			cancel()
		}
	}
	_, err := s.usage().ListBudgets(ctx, &admitv1.ListBudgetsRequest{Pool: "llm", IncludeKeys: true, Stale: true})
	if !errors.Is(err, context.Canceled) || s.views.Load() != 3 {
		t.Errorf("ListBudgets read the state %d times: %v", s.views.Load(), err)
	}
}

// BenchmarkCustomerReads measures the CPU time of the reads that involve all of a pool's customers.
func BenchmarkCustomerReads(b *testing.B) {
	cpu := func() time.Duration {
		var used syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // cannot fail with these arguments
		return time.Duration(used.Utime.Nano() + used.Stime.Nano())
	}
	for _, customers := range []int{100_000, 1_000_000} {
		b.Run(fmt.Sprint("customers=", customers), func(b *testing.B) {
			s, ctx := newCustomerStore(customers, 10), b.Context()
			reg, today := s.registry(), prometheus.NewRegistry()
			today.MustRegister(&usageCollector{replica: s})
			run := func(name string, read func() (any, error)) {
				b.Run(name, func(b *testing.B) {
					b.ReportAllocs()
					runtime.GC()
					began := cpu()
					for b.Loop() {
						if _, err := read(); err != nil {
							b.Fatal(err)
						}
					}
					b.ReportMetric((cpu()-began).Seconds()*1000/float64(b.N), "cpu-ms/op")
				})
			}
			run("scrape", func() (any, error) { return reg.Gather() })
			run("metrics_tenants", func() (any, error) { return today.Gather() })
			run("budgets", func() (any, error) {
				return s.usage().ListBudgets(ctx, &admitv1.ListBudgetsRequest{Pool: "llm", Stale: true})
			})
			run("top", func() (any, error) { return s.usage().GetUsage(ctx, topTen()) })
			for day := range 7 { // a tenth of the customers come each day
				s.now = s.now.AddDate(0, 0, 1)
				for i := day; i < customers; i += 10 {
					s.apply(&admission.Acquire{Pool: "llm", Tenant: customerName(i), RateOnly: true, Cost: 1})
				}
			}
			run("top of a week", func() (any, error) { return s.usage().GetUsage(ctx, topTen()) })
		})
	}
}
