package laws

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/mark"
)

// This file measures what the manual says about all_tenants. Each host allows 10 fetches a second.

const tokenTime = 100 * time.Millisecond

// crawl plays fetches of hosts, as jobs or as waiting Acquires, and keeps its own books.
type crawl struct {
	*leader
	t        *testing.T
	mode     mode
	capacity int64
	fetches  []*fetch
	// granted has the fetches in the order of their grants.
	granted []*fetch
}

type fetch struct {
	tenant, host, category string
	work, arrived, started time.Duration
	// again queues another like it when it starts.
	again bool
}

func newCrawl(t *testing.T, m mode, capacity int64, change ...func(*admission.PoolPolicy)) *crawl {
	const rows = 1_000_000
	pool := admission.PoolPolicy{
		Name: poolName, PermitTTL: time.Hour,
		Lanes:      []admission.LanePolicy{{Name: "urgent"}, {Name: "bulk"}},
		Categories: map[string]string{"urgent": "urgent", "page": "bulk"},
		Limits:     admission.LimitsPolicy{NewTenantsPerSecond: rows, Waiting: rows, WaitingPerTenant: rows},
		Buckets: []admission.BucketPolicy{
			{Name: "host", Scope: admission.ScopeKey, Key: "host", AllTenants: true, Capacity: capacity, Refill: 10, Period: time.Second},
		},
	}
	for _, edit := range change {
		edit(&pool)
	}
	c := &crawl{leader: newLeader(newTrial(1, nil), pool), t: t, mode: m, capacity: capacity}
	c.now = time.Second
	c.onClaims = func(claims []admission.Claim) {
		for _, claim := range claims {
			i, _ := strconv.Atoi(claim.Key)
			c.begin(c.fetches[i], claim.Permit)
		}
	}
	if m == due {
		c.park(admission.NextDue{MaxItems: 10}, nil)
	}
	t.Cleanup(c.checkLimits)
	return c
}

func eachCrawlMode(t *testing.T, play func(*testing.T, mode)) {
	t.Run("jobs", func(t *testing.T) { play(t, due) })
	t.Run("waiters", func(t *testing.T) { play(t, wait) })
}

// submit queues n fetches like f.
func (c *crawl) submit(n int, f fetch) {
	var jobs []admission.JobSpec
	for range n {
		own := f
		own.arrived, own.started = c.now, 0
		if own.category == "" {
			own.category = "page"
		}
		c.fetches = append(c.fetches, &own)
		keys := admission.NewKeys(map[string]string{"host": f.host})
		if c.mode == due {
			jobs = append(jobs, admission.JobSpec{Tenant: f.tenant, Key: strconv.Itoa(len(c.fetches) - 1), Category: own.category, Keys: keys, Relative: true})
			continue
		}
		op := &admission.Acquire{Pool: poolName, Tenant: f.tenant, Category: own.category, Cost: 1, Keys: keys, MaxWait: time.Hour}
		c.acquire(op, func(result *admission.AcquireResult) {
			if result.Decision.Granted() {
				c.begin(&own, result.Decision.Permit)
			}
		})
	}
	for part := range slices.Chunk(jobs, 1000) {
		c.must(c.log(&admission.Schedule{Pool: poolName, Jobs: part}).(*admission.ScheduleResult).Err)
	}
}

func (c *crawl) begin(f *fetch, permit admission.Permit) {
	f.started, c.granted = c.now, append(c.granted, f)
	if f.again {
		c.atOnce(func() { c.submit(1, *f) })
	}
	c.after(f.work, func() { c.must(c.log(release(permit.Token, admission.OutcomeDone)).(*admission.ReleaseResult).Err) })
}

// checkLimits replays the grants through a token bucket of the test's own, for each host.
func (c *crawl) checkLimits() {
	fullAt := map[string]time.Duration{}
	for _, f := range c.granted {
		fullAt[f.host] = max(fullAt[f.host], f.started) + tokenTime
		if over := fullAt[f.host] - f.started - time.Duration(c.capacity)*tokenTime; over > 0 {
			c.t.Fatalf("%s was fetched %s too early, at %s", f.host, over, f.started)
		}
	}
}

// count runs for a while, and counts the grants meanwhile by a label.
func (c *crawl) count(d time.Duration, label func(*fetch) string) map[string]int {
	from, counts := len(c.granted), map[string]int{}
	c.runUntil(c.now + d)
	for _, f := range c.granted[from:] {
		counts[label(f)]++
	}
	return counts
}

func byTenant(f *fetch) string { return f.tenant }
func byHost(f *fetch) string   { return f.host }

// waitOf submits one fetch, and returns how long it waited.
func (c *crawl) waitOf(f fetch) time.Duration {
	c.submit(1, f)
	own := c.fetches[len(c.fetches)-1]
	c.runUntil(c.now + time.Second + 37*time.Millisecond)
	if own.started == 0 {
		return never
	}
	return own.started - own.arrived
}

func within(t *testing.T, what string, got, least, most int) {
	t.Helper()
	if got < least || got > most {
		t.Errorf("%s: %d, want %d to %d", what, got, least, most)
	}
}

func TestManyTenantsFetchOneHostAtItsRate(t *testing.T) {
	eachCrawlMode(t, func(t *testing.T, m mode) {
		c := newCrawl(t, m, 10)
		for i := range 600 {
			c.submit(1, fetch{tenant: fmt.Sprint("t", i), host: "x"})
		}
		c.runUntil(c.now + 59*time.Second + tickInterval)
		within(t, "grants in 59 s", len(c.granted), 600, 600)
	})
}

func TestAFloodDelaysAnotherTenantByOneToken(t *testing.T) {
	eachCrawlMode(t, func(t *testing.T, m mode) {
		c := newCrawl(t, m, 10)
		c.submit(10_000, fetch{tenant: "flood", host: "x"})
		for i := range 10 {
			for _, probe := range []struct {
				fetch
				most time.Duration
			}{
				{fetch{tenant: fmt.Sprint("quiet", i), host: "x"}, 2 * tokenTime},
				{fetch{tenant: "flood", host: "x", category: "urgent"}, tokenTime},
				{fetch{tenant: "flood", host: "y"}, 0},
			} {
				if waited := c.waitOf(probe.fetch); waited > probe.most+tickInterval {
					t.Errorf("%+v waited %s, want at most %s", probe.fetch, waited, probe.most)
				}
			}
		}
	})
}

func TestTenantsTakeWeightedTurnsOnAHost(t *testing.T) {
	eachCrawlMode(t, func(t *testing.T, m mode) {
		c := newCrawl(t, m, 10, func(p *admission.PoolPolicy) {
			p.Overrides = []admission.TenantPolicy{{ID: "2", Weight: 2}, {ID: "5", Weight: 5}}
		})
		for _, tenant := range []string{"1", "2", "5"} {
			c.submit(20, fetch{tenant: tenant, host: "x", again: true})
		}
		c.runUntil(c.now + time.Second)
		c.restore()
		got := c.count(80*time.Second, byTenant)
		for tenant, want := range map[string]int{"1": 100, "2": 200, "5": 500} {
			within(t, "grants at weight "+tenant, got[tenant], want-2, want+2)
		}
	})
}

func TestATenantHasOneTurnOnAHostInAllItsCategories(t *testing.T) {
	kinds := []string{"a", "b", "c", "d"}
	eachCrawlMode(t, func(t *testing.T, m mode) {
		c := newCrawl(t, m, 10, func(p *admission.PoolPolicy) {
			for _, kind := range kinds {
				p.Categories[kind] = "bulk"
			}
			p.WorkerCategories = admission.NewNames(kinds)
		})
		for _, kind := range kinds {
			c.submit(20, fetch{tenant: "wide", host: "x", category: kind, again: true})
		}
		c.submit(20, fetch{tenant: "narrow", host: "x", category: "a", again: true})
		c.runUntil(c.now + time.Second)
		got := c.count(time.Minute, byTenant)
		within(t, "grants in one category", got["narrow"], 298, 302)
		within(t, "grants in four", got["wide"], 298, 302)
	})
}

func TestCappedTenantsDoNotHoldUpAHost(t *testing.T) {
	eachCrawlMode(t, func(t *testing.T, m mode) {
		c := newCrawl(t, m, 1, func(p *admission.PoolPolicy) {
			p.Defaults.MaxActive, p.Overrides = 1, []admission.TenantPolicy{{ID: "free", MaxActive: 100}}
		})
		c.submit(20, fetch{tenant: "free", host: "x", again: true})
		for i := range 50 {
			c.submit(1, fetch{tenant: fmt.Sprint("t", i), host: fmt.Sprint("own", i), work: time.Minute})
			c.submit(1, fetch{tenant: fmt.Sprint("t", i), host: "x"})
		}
		within(t, "grants in 30 s", c.count(30*time.Second, byHost)["x"], 297, 301)
	})
}

func TestAHostsWaitersPassJobsThatHaveNoWorker(t *testing.T) {
	c := newCrawl(t, due, 10)
	c.polls = nil
	for i := range 3000 {
		c.submit(1, fetch{tenant: fmt.Sprint("t", i), host: "x"})
	}
	c.mode = wait
	c.submit(20, fetch{tenant: "caller", host: "x", again: true})
	within(t, "grants to waiters in 30 s", c.count(30*time.Second, byHost)["x"], 297, 301)
	c.park(admission.NextDue{MaxItems: 10}, nil)
	got := c.count(30*time.Second, func(f *fetch) string { return strconv.FormatBool(f.tenant == "caller") })
	within(t, "claims in 30 s, once a worker is back", got["false"], 295, 301)
}

func TestJobsOfABusyHostGetTheirShareOfScarceSlots(t *testing.T) {
	c := newCrawl(t, due, 10, func(p *admission.PoolPolicy) { p.MaxActive = 4 })
	for i := range 20 {
		c.submit(2, fetch{tenant: fmt.Sprint("hot", i), host: "x", work: time.Second / 2, again: true})
		c.submit(2, fetch{tenant: fmt.Sprint("cold", i), host: fmt.Sprint("own", i), work: time.Second / 2, again: true})
	}
	c.runUntil(c.now + 10*time.Second)
	got := c.count(time.Minute, func(f *fetch) string { return f.tenant[:3] })
	within(t, "grants for the shared host", got["hot"], 230, 250)
	within(t, "grants for the others", got["col"], 230, 250)
}

func TestBusyHostsRunAtTheirRateAndDelayNoOther(t *testing.T) {
	mark.Slow(t, "plays 5,000 tenants")
	c := newCrawl(t, due, 10)
	hosts := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.1, 1, 9999)
	for i := range 20_000 {
		c.after(time.Duration(i)*2*time.Millisecond, func() {
			c.submit(1, fetch{tenant: fmt.Sprint("t", i%5000), host: fmt.Sprint("h", hosts.Uint64()), work: 200 * time.Millisecond})
		})
	}
	got := c.count(40*time.Second, byHost)
	for i := range 3 {
		within(t, fmt.Sprint("grants for host ", i), got[fmt.Sprint("h", i)], 405, 410)
	}
	for _, f := range c.fetches {
		if got[f.host] < 10 && f.arrived < c.now-tickInterval && (f.started == 0 || f.started-f.arrived > tickInterval) {
			t.Fatalf("a fetch of an idle host waited: %+v", f)
		}
	}
}

// A ticket outlasts its hold while it waits for a slot or a shared call, so two are out for one token.
func TestATenantThatLosesItsTokenToAnEarlierTicketKeepsItsTurn(t *testing.T) {
	for tenants := 2; tenants <= 6; tenants++ {
		c := newCrawl(t, due, 1, func(p *admission.PoolPolicy) {
			p.Lanes[1].Batch = admission.BatchPolicy{Size: 20, Shared: true, Linger: 250 * time.Millisecond}
		})
		c.polls[0].op.Batch = true
		for i := range tenants {
			c.submit(200, fetch{tenant: fmt.Sprint("t", i), host: "x"})
		}
		got := c.count(time.Minute, byTenant)
		even := len(c.granted) / tenants
		for i := range tenants {
			within(t, fmt.Sprintf("grants of tenant %d in %v", i, got), got[fmt.Sprint("t", i)], max(even-2, 10), even+2)
		}
	}
}

func oneAtATime(p *admission.PoolPolicy) {
	p.Buckets[0].Refill, p.Buckets[0].Period, p.Buckets[0].Concurrent, p.Buckets[0].PerPermit = 0, 0, true, true
}

func TestTenantsTakeTurnsOnAConcurrentHostWhileSlotsAreScarce(t *testing.T) {
	eachCrawlMode(t, func(t *testing.T, m mode) {
		c := newCrawl(t, m, 1, oneAtATime, func(p *admission.PoolPolicy) { p.MaxActive = 4 })
		c.submit(100, fetch{tenant: "a", host: "x", work: time.Second})
		for i := range 300 {
			c.submit(1, fetch{tenant: "other", host: fmt.Sprint("own", i), work: 5 * time.Second})
		}
		c.runUntil(c.now + 20*time.Second)
		c.submit(100, fetch{tenant: "b", host: "x", work: time.Second})
		got := c.count(100*time.Second, byTenant)
		within(t, fmt.Sprint("grants of b in ", got), got["b"], max(got["a"]-2, 5), got["a"]+2)
	})
}

func TestAnOwedLaneTakesOnlyItsShareOfAHostFromUrgentWorkThatWaitsForASlot(t *testing.T) {
	c := newCrawl(t, due, 1, oneAtATime, func(p *admission.PoolPolicy) { p.MaxActive, p.Lanes[1].MinShare = 10, 20 })
	c.submit(300, fetch{tenant: "urgent", host: "x", category: "urgent", work: time.Second})
	for i := range 400 {
		c.submit(1, fetch{tenant: "other", host: fmt.Sprint("own", i), category: "urgent", work: 10 * time.Second})
	}
	c.submit(300, fetch{tenant: "bulk", host: "x", work: time.Second})
	got := c.count(300*time.Second, byTenant)
	within(t, fmt.Sprint("urgent grants in ", got), got["urgent"], 25, 300)
	within(t, fmt.Sprint("bulk grants in ", got), got["bulk"], got["urgent"]/4-1, got["urgent"]/4+1)
}

func TestTenantsShareAHostEvenlyInSharedCalls(t *testing.T) {
	c := newCrawl(t, due, 10, func(p *admission.PoolPolicy) {
		p.Lanes[1].Batch = admission.BatchPolicy{Size: 20, Shared: true, Linger: 5 * tokenTime}
	})
	c.polls[0].op.Batch = true
	c.submit(1000, fetch{tenant: "a", host: "x", work: tokenTime})
	c.submit(1000, fetch{tenant: "b", host: "x", work: tokenTime})
	got := c.count(time.Minute, byTenant)
	within(t, fmt.Sprint("grants of a in ", got), got["a"], 295, 310)
}

// inBursts makes the bucket slide, so that it frees its tokens all at once.
func inBursts(p *admission.PoolPolicy) { p.Buckets[0].Refill, p.Buckets[0].Sliding = 0, true }

// keepClaiming starts a worker that claims one job at a time, and stays away for a while after each.
func (c *crawl) keepClaiming(tenant string, away time.Duration) {
	c.park(admission.NextDue{MaxItems: 1, Tenant: tenant}, func(claims []admission.Claim) {
		c.onClaims(claims)
		c.after(away, func() { c.keepClaiming(tenant, away) })
	})
}

// Tenants of the same lane get only the part of a burst that a heavier tenant's worker cannot use.
func TestJobsGetTheirShareOfAHostsBurst(t *testing.T) {
	for name, worker := range map[string]struct {
		away         time.Duration // after each claim
		heavy, total int           // at least, of 600
	}{
		"a prompt worker": {0, 475, 590},
		"a nearby worker": {5 * time.Millisecond, 460, 580},
		"a slow worker":   {500 * time.Millisecond, 110, 530},
	} {
		t.Run(name, func(t *testing.T) {
			eachCrawlMode(t, func(t *testing.T, rival mode) {
				c := newCrawl(t, wait, 10, inBursts, func(p *admission.PoolPolicy) {
					p.Overrides = []admission.TenantPolicy{{ID: "heavy", Weight: 4}}
				})
				c.mode = rival
				c.submit(1000, fetch{tenant: "light", host: "x"})
				c.keepClaiming("light", 0)
				c.mode = due
				c.submit(1000, fetch{tenant: "heavy", host: "x"})
				c.keepClaiming("heavy", worker.away)
				c.runUntil(c.now + time.Second/2)
				c.restore()
				got := c.count(time.Minute, byTenant)
				within(t, fmt.Sprint("heavy grants in ", got), got["heavy"], worker.heavy, 485)
				within(t, fmt.Sprint("all grants in ", got), got["heavy"]+got["light"], worker.total, 610)
			})
		})
	}
}

// No tokens are kept for a tenant at its cap, so the others take the rest of each burst.
func TestACappedTenantGetsOneTurnInEachBurst(t *testing.T) {
	eachCrawlMode(t, func(t *testing.T, m mode) {
		c := newCrawl(t, m, 10, inBursts, func(p *admission.PoolPolicy) {
			p.Overrides = []admission.TenantPolicy{{ID: "capped", MaxActive: 1}}
		})
		c.submit(1000, fetch{tenant: "free", host: "x"})
		c.submit(1000, fetch{tenant: "capped", host: "x", work: tokenTime})
		got := c.count(time.Minute, byTenant)
		within(t, fmt.Sprint("capped grants in ", got), got["capped"], 59, 310)
		within(t, fmt.Sprint("all grants in ", got), got["capped"]+got["free"], 590, 610)
	})
}

// Lower lanes get only the part of a burst that the urgent lane's worker cannot use.
func TestUrgentJobsGoFirstInAHostsBurst(t *testing.T) {
	for name, worker := range map[string]struct {
		away          time.Duration // after each claim
		urgent, total int           // at least, of 600
	}{
		"a prompt worker": {0, 590, 590},
		"a nearby worker": {5 * time.Millisecond, 580, 580},
		"a slow worker":   {500 * time.Millisecond, 110, 530},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCrawl(t, wait, 10, inBursts)
			c.submit(1000, fetch{tenant: "bulk", host: "x"})
			c.mode = due
			c.submit(1000, fetch{tenant: "urgent", host: "x", category: "urgent"})
			c.keepClaiming("", worker.away)
			got := c.count(time.Minute, byTenant)
			within(t, fmt.Sprint("urgent grants in ", got), got["urgent"], worker.urgent, 610)
			within(t, fmt.Sprint("all grants in ", got), got["urgent"]+got["bulk"], worker.total, 610)
		})
	}
}

// Work that waits for a value keeps no POOL tokens, and behind a long permit it keeps none of the value's either.
func TestUrgentWorkOnABusyHostMissesReleasesOfLongPermits(t *testing.T) {
	mark.Slow(t, "plays an hour of a busy host")
	for _, test := range []struct {
		length       time.Duration
		leave        int64
		leastPercent int
	}{{5 * time.Second, 0, 100}, {5 * time.Minute, 0, 20}, {5 * time.Minute, 1, 100}} {
		c := newCrawl(t, wait, 1, func(p *admission.PoolPolicy) {
			p.Categories["render"] = "bulk"
			p.Buckets = append(p.Buckets, admission.BucketPolicy{
				Name: "browser", Scope: admission.ScopePool, Capacity: 1 + test.leave, Concurrent: true, PerPermit: true,
				Categories: admission.NewNames([]string{"render", "urgent"}),
			})
			if test.leave > 0 {
				p.Lanes[1].LeaveTokens = map[string]int64{"browser": test.leave}
			}
		})
		c.submit(5, fetch{tenant: "crawler", host: "x", again: true})
		jitter := rand.New(rand.NewPCG(1, 1))
		for i := range 20 {
			work := test.length + time.Duration(jitter.IntN(1000))*time.Millisecond
			c.submit(1, fetch{tenant: "bulk", host: fmt.Sprint("idle", i), category: "render", work: work, again: true})
		}
		c.runUntil(c.now + time.Second)
		c.submit(1, fetch{tenant: "urgent", host: "x", category: "urgent", work: test.length + 333*time.Millisecond, again: true})
		got := c.count(10*test.length, byTenant)
		within(t, fmt.Sprintf("%+v: urgent work's percentage in %v", test, got), 100*got["urgent"]/(got["urgent"]+got["bulk"]), test.leastPercent, 100)
	}
}
