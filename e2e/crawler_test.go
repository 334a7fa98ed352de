package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/e2e/harness"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Every host allows hostRate requests a second, in bursts of hostBurst. The policy allows half of that burst, because
// requests that were granted apart can arrive together.
const (
	hostRate, hostBurst = 10, 10
	crawlerTenants      = 5000
	crawlerPolicy       = `
pools:
- name: crawl
  buckets:
  - {name: host, scope: KEY, key: host, all_tenants: true, capacity: 5, refill: 10, period: 1s}
`
)

// TestCrawler counts each host's requests from the start of the crawl, which a slow machine cannot push over the limit.
func TestCrawler(t *testing.T) {
	t.Parallel()
	c := runCrawl(t, 1, 5*time.Second)
	for host, arrivals := range c.arrivals {
		for i, at := range arrivals {
			if elapsed := at.Sub(c.start); float64(i+1) > hostBurst+hostRate*elapsed.Seconds() {
				t.Fatalf("%s got %d requests in the first %v", host, i+1, elapsed)
			}
		}
	}
}

// TestScenarioCrawler checks every host's limit in every span of time, and that the busiest hosts use 95% of theirs.
func TestScenarioCrawler(t *testing.T) {
	markScenario(t, "crawls for a minute")
	const length = time.Minute
	c := runCrawl(t, 4, length)
	var used []float64
	for host, arrivals := range c.arrivals {
		if n := overLimit(arrivals); n > 0 {
			t.Errorf("%s got %d requests over its limit", host, n)
		}
		if c.pages[host] >= c.busyPages {
			inTime, _ := slices.BinarySearchFunc(arrivals, c.start.Add(length), time.Time.Compare)
			used = append(used, 100*float64(inTime)/(hostRate*length.Seconds()))
		}
	}
	harness.Figure(t, "the %d busiest of %d hosts used %.1f%% to %.1f%% of their rate", len(used), len(c.pages), slices.Min(used), slices.Max(used))
	if slices.Min(used) < 95 {
		t.Errorf("a busy host used %.1f%% of its rate, want at least 95%%", slices.Min(used))
	}
}

// overLimit counts the requests that a host's own token bucket would refuse.
func overLimit(arrivals []time.Time) (refused int) {
	tokens, last := float64(hostBurst), arrivals[0]
	for _, at := range arrivals {
		tokens, last = min(hostBurst, tokens+hostRate*at.Sub(last).Seconds()), at
		if tokens < 1 {
			refused++
		} else {
			tokens--
		}
	}
	return refused
}

// crawl is the record of a crawl, and the mock that stands in for all of its hosts.
type crawl struct {
	// start is when the first page can be due.
	start time.Time
	// pages counts each host's jobs. A host with busyPages or more is asked for twice its rate.
	pages     map[string]int
	busyPages int

	mu       sync.Mutex
	arrivals map[string][]time.Time
}

func (c *crawl) ServeHTTP(_ http.ResponseWriter, r *http.Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.arrivals[r.Host] = append(c.arrivals[r.Host], harness.Arrival(r))
}

// runCrawl has three nodes hand out each tenant's pages, which come due over the given time. It returns once that time
// has passed, every busy host has been reached, and the hosts that are asked for under half of their rate have had all
// their requests.
func runCrawl(t *testing.T, pagesPerTenant int, length time.Duration) *crawl {
	cluster := harness.StartCluster(t, harness.Folder(t), 3)
	admitctlOn(t, cluster, crawlerPolicy, "policy", "apply", "-")
	api := cluster.Dial()
	c := &crawl{pages: map[string]int{}, busyPages: int(2 * hostRate * length.Seconds()), arrivals: map[string][]time.Time{}}
	worker := client.Worker{Client: api, Pool: "crawl", Concurrency: 64, Handler: fetchFrom(harness.ServeWithArrivals(t, c))}
	ctx, stop := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() {
		if err := worker.Run(ctx); err != nil && ctx.Err() == nil {
			t.Errorf("the worker ended: %v", err)
		}
	})

	c.start = time.Now().Add(2 * time.Second) // scheduling takes about that long
	for jobs := range slices.Chunk(c.plan(pagesPerTenant, length), 1000) {
		if _, err := api.Schedule(ctx, &admitv1.ScheduleRequest{Pool: "crawl", Entries: jobs}); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(time.Until(c.start.Add(length)))
	harness.WaitFor(t, 2*time.Minute, "the pages of the quiet hosts", c.finished)
	stop()
	running.Wait()

	for _, arrivals := range c.arrivals {
		slices.SortFunc(arrivals, time.Time.Compare)
	}
	return c
}

// plan returns the jobs. Their hosts follow a Zipf distribution, so the busiest has about a sixth of all pages.
func (c *crawl) plan(pagesPerTenant int, length time.Duration) (jobs []*admitv1.EntrySpec) {
	rng := rand.New(rand.NewPCG(1, 2))
	hosts := rand.NewZipf(rng, 1.1, 1, 1999)
	for i := range crawlerTenants * pagesPerTenant {
		host, due := fmt.Sprintf("host-%d.example", hosts.Uint64()), c.start.Add(time.Duration(rng.Int64N(int64(length))))
		c.pages[host]++
		jobs = append(jobs, &admitv1.EntrySpec{
			Tenant: fmt.Sprint("tenant-", i%crawlerTenants), Key: fmt.Sprint(host, "/", i), Keys: map[string]string{"host": host},
			Due: &admitv1.EntrySpec_DueAt{DueAt: timestamppb.New(due)},
		})
	}
	return jobs
}

func (c *crawl) finished() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for host, pages := range c.pages {
		if got := len(c.arrivals[host]); got == 0 || (pages < c.busyPages/4 && got < pages) {
			return false
		}
	}
	return true
}

// fetchFrom returns a handler that sends each request to the mock at url, with its job's host in the Host header.
func fetchFrom(url string) func(context.Context, *client.Claim) error {
	web := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 64}}
	return func(ctx context.Context, claim *client.Claim) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		req.Host, _, _ = strings.Cut(claim.Key, "/")
		resp, err := web.Do(req)
		if err != nil {
			return err
		}
		return resp.Body.Close()
	}
}
