package simulate

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/dev/mark"
)

// crowd is n alike tenants with Poisson arrivals. A quiet one offers under half of its
// weighted share; the others offer more than they can get.
type crowd struct {
	n, weight int
	rate      float64
	quiet     bool
}

// caller is a tenant of a crowd.
type caller struct {
	crowd
	id              string
	offered, amount float64
}

func callersOf(crowds []crowd) (callers []*caller, overrides string) {
	var rows []string
	for _, c := range crowds {
		for range c.n {
			id := fmt.Sprint("t", len(callers))
			callers = append(callers, &caller{crowd: c, id: id})
			rows = append(rows, fmt.Sprintf("{id: %s, weight: %d}", id, c.weight))
		}
	}
	return callers, "tenants: {overrides: [" + strings.Join(rows, ", ") + "]}"
}

// protection returns the granted fraction of the quiet tenant that fared worst, and the
// share error among the heavy ones.
func protection(callers []*caller) (quiet, heavy float64) {
	quiet = math.Inf(1)
	var heavies []usage
	for _, c := range callers {
		if c.quiet {
			quiet = min(quiet, c.amount/c.offered)
		} else {
			heavies = append(heavies, usage{float64(c.weight), c.amount})
		}
	}
	return quiet, shareError(heavies)
}

const (
	protectSpan = 2 * time.Minute
	protectRate = "buckets: [{name: b, scope: POOL, capacity: 50, refill: 100, period: 1s}]"
)

// offer sends calls that do not wait, as a node does: a refusal never reaches the log.
func offer(t *testing.T, policy string, callers []*caller, span time.Duration, take bool) (use float64) {
	t.Helper()
	r := newRun(&Workload{Start: epoch})
	op := admission.ApplyPolicy{Policy: loadPolicy(t, []byte(policy)), ExpectedRevision: admission.AnyRevision}
	if err := r.log(op)[0].(*admission.PolicyResult).Err; err != nil {
		t.Fatal(err)
	}
	rates := zipf{} // any distribution, by its running sums
	sum := 0.0
	for _, c := range callers {
		sum += c.rate
		rates.upTo = append(rates.upTo, sum)
	}
	numbers, grants := newRand(1, "protect"), 0.0
	for ; r.now < admission.Instant(span); r.now = r.now.Add(exponential(numbers, float64(time.Second)/sum)) {
		if at, ok := r.state.Deadline(); ok && at <= r.now {
			r.log()
		}
		c := callers[rates.draw(numbers)]
		c.offered++
		var granted bool
		if take {
			op := &admission.Take{Pool: "p", Parts: []admission.TakePart{{Tenant: c.id, Buckets: []string{"b"}, Tokens: 1}}}
			if res, _ := r.state.DecideTake(r.now, op); res.Refused {
				continue
			}
			granted = !r.log(op)[0].(*admission.TakeResult).Refused
		} else {
			op := &admission.Acquire{Pool: "p", Tenant: c.id, Cost: 1, RateOnly: true}
			if r.state.Decide(r.now, op).Decision.Shed != nil {
				continue
			}
			granted = r.log(op)[0].(*admission.AcquireResult).Decision.Granted()
		}
		if !granted {
			t.Fatalf("a refusal of %s at %s needed a log entry", c.id, short(r.now))
		}
		c.amount++
		grants++
	}
	return grants / (100 * span.Seconds())
}

// simulateCallers runs the callers as a workload. The first waiting of them wait, 200 calls
// at a time; the others give up a call that is refused.
func simulateCallers(t *testing.T, policy string, callers []*caller, waiting int, span, work string) PoolReport {
	t.Helper()
	streams, workers := "", ""
	for i, c := range callers {
		arrivals, kind := fmt.Sprintf("poisson: {rate: %g}", c.rate), "acquire, retry: false"
		if i < waiting {
			arrivals, kind = "burst: {count: 13000}", "wait, count: 200, max_wait: 1m"
		}
		streams += fmt.Sprintf("- {name: %s, tenant: %[1]s, arrivals: {%s}, work: %s}\n", c.id, arrivals, work)
		workers += fmt.Sprintf("- {name: %s, streams: [%[1]s], kind: %s}\n", c.id, kind)
	}
	r := replay(t, policy, "duration: "+span+"\nseed: 1\nstreams:\n"+streams+"workers:\n"+workers)
	for i, s := range r.sources {
		callers[i].offered, callers[i].amount = float64(s.jobs), float64(s.grants)
	}
	return r.report(len(callers)).Pools[0]
}

// Beside a tenant that offers 20 times the limit, a quiet one has 99% of its calls granted,
// heavy ones split the rest by weight within 10%, and 95% of the refill is used.
func TestProtectRate(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	parallelUnlessUpdating(t)
	flood := crowd{1, 1, 2000, false}
	two := []crowd{flood, {1, 1, 24, true}}
	three := []crowd{flood, {1, 3, 300, false}, {1, 1, 9, true}}
	fifty := []crowd{flood, {12, 1, 20, false}, {12, 3, 30, false}, {25, 1, 0.65, true}}
	tests := []struct {
		name      string
		crowds    []crowd
		off, take bool
		// always runs it for every change, and not only nightly.
		always        bool
		heavyThatWait int
		span          time.Duration
	}{
		{name: "2, without protect", crowds: two, off: true},
		{name: "2", always: true, crowds: two},
		{name: "3: heavy weights 1:3", crowds: three},
		{name: "50: 25 heavy, without protect", crowds: fifty, off: true},
		{name: "50: 25 heavy, weights 1 and 3", always: true, crowds: fifty},
		{name: "50: 1 heavy", crowds: []crowd{flood, {49, 1, 0.95, true}}},
		{name: "50: 49 heavy", crowds: []crowd{flood, {48, 1, 10, false}, {1, 1, 0.95, true}}},
		{name: "3: weights 250,000:1,000,000", crowds: []crowd{{1, 250_000, 2000, false}, {1, 1_000_000, 400, false}, {1, 250_000, 8, true}}},
		// The first burst of 25 is a fifth of what weight 1 gets in two minutes.
		{name: "3: weights 1:100, ten minutes", span: 10 * time.Minute, crowds: []crowd{flood, {1, 100, 500, false}, {1, 1, 0.45, true}}},
		{name: "2: weight 1, quiet 1,000,000", crowds: []crowd{flood, {1, 1_000_000, 49, true}}},
		{name: "2, Envoy", always: true, crowds: two, take: true},
		{name: "50: 25 heavy, Envoy", crowds: fifty, take: true},
		{name: "2: the heavy one waits", always: true, crowds: two, heavyThatWait: 1},
		{name: "3: weight 1 waits, weight 3 does not", crowds: three, heavyThatWait: 1},
		{name: "3: both heavy ones wait", crowds: three, heavyThatWait: 2},
	}
	rows := []string{"TENANTS\tQUIET GRANTED\tSHARE ERROR\tREFILL USED"}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if !test.always && !*update {
				mark.Nightly(t, "the whole table takes minutes of CPU")
			}
			callers, overrides := callersOf(test.crowds)
			policy := fmt.Sprintf("pools: [{name: p, fairness: {protect: %t}, %s, %s}]", !test.off, overrides, protectRate)
			var use float64
			if test.heavyThatWait > 0 {
				use = simulateCallers(t, policy, callers, test.heavyThatWait, protectSpan.String(), "0s").Buckets[0].Use
			} else {
				use = offer(t, policy, callers, cmp.Or(test.span, protectSpan), test.take)
			}
			quiet, heavy := protection(callers)
			if met := quiet >= 0.99 && (math.IsNaN(heavy) || heavy <= 0.10) && use >= 0.95; met == test.off {
				t.Errorf("quiet granted %s, share error %s, refill used %s", percent(quiet), percent(heavy), percent(use))
			}
			rows = append(rows, strings.Join([]string{test.name, percent(quiet), percent(heavy), percent(use)}, "\t"))
		})
	}
	publish(t, "Rate limits with protect", rows)
}

// slotFigures are the results of callers that do not wait and hold a slot for 10 s on average.
type slotFigures struct {
	// quiet is the granted fraction of the quiet tenant that fared worst, and use that of the slots.
	quiet, use float64
	// atStart is the share error of the heavy tenants' grants in the first two minutes, and settled that of
	// their slot time in the next ten.
	atStart, settled float64
}

func measureSlots(t *testing.T, slots int, protect bool, crowds []crowd) (f slotFigures) {
	t.Helper()
	callers, overrides := callersOf(crowds)
	policy := fmt.Sprintf("pools: [{name: p, max_active: %d, fairness: {protect: %t}, %s}]", slots, protect, overrides)
	start := simulateCallers(t, policy, callers, 0, "2m", "{exponential: 10s}")
	_, f.atStart = protection(callers)
	whole := simulateCallers(t, policy, callers, 0, "12m", "{exponential: 10s}") // the same run, continued
	f.quiet, _ = protection(callers)
	f.use = *whole.SlotUse
	for _, c := range callers {
		c.amount = slotSeconds(whole, c.id) - slotSeconds(start, c.id)
	}
	_, f.settled = protection(callers)
	return f
}

func slotSeconds(pool PoolReport, tenant string) float64 {
	return pool.Tenants[slices.IndexFunc(pool.Tenants, func(r TenantReport) bool { return r.Tenant == tenant })].SlotSeconds
}

// With four slots or more for each tenant, heavy tenants settle within 15% of their weighted share. Slots
// cannot be taken back, so quiet tenants have no target, but protect must help them.
func TestProtectSlots(t *testing.T) {
	mark.Slow(t, "simulates long workloads")
	parallelUnlessUpdating(t)
	flood, smallFlood := crowd{1, 1, 400, false}, crowd{1, 1, 40, false}
	tests := []struct {
		name   string
		slots  int
		crowds []crowd
		// minUse is the least fraction of the slots that protect must leave in use.
		minUse float64
		// always runs it for every change, and not only nightly. noTarget only measures the share error.
		always, noTarget bool
	}{
		{name: "2: 1 heavy", slots: 200, minUse: 0.87, crowds: []crowd{flood, {1, 1, 4.5, true}}},
		{name: "3: 2 heavy, weights 1:3", slots: 200, minUse: 0.87, crowds: []crowd{flood, {1, 3, 60, false}, {1, 1, 1.8, true}}},
		{name: "50: 25 heavy", slots: 200, minUse: 0.87, crowds: []crowd{flood, {24, 1, 4, false}, {25, 1, 0.18, true}}},
		{name: "50: 25 heavy, weights 1 and 3", slots: 200, minUse: 0.87, crowds: []crowd{flood, {12, 1, 3, false}, {12, 3, 6, false}, {25, 1, 0.12, true}}},
		{name: "50: all heavy, weights 1 and 3", slots: 200, minUse: 0.87, crowds: []crowd{flood, {24, 1, 1, false}, {25, 3, 3, false}}},
		{name: "10: 7 heavy", slots: 40, minUse: 0.87, always: true, crowds: []crowd{smallFlood, {6, 1, 2, false}, {3, 1, 0.18, true}}},
		{name: "10: all heavy, weights 1 and 3", slots: 40, minUse: 0.87, always: true, crowds: []crowd{smallFlood, {4, 1, 1, false}, {5, 3, 3, false}}},
		{name: "4: 3 heavy, weights 1:1:2", slots: 16, minUse: 0.87, crowds: []crowd{smallFlood, {1, 1, 1.6, false}, {1, 2, 3.2, false}, {1, 1, 0.14, true}}},
		{name: "2: both heavy, weights 1:3", slots: 8, minUse: 0.75, crowds: []crowd{smallFlood, {1, 3, 3, false}}},
		{name: "50: 1 heavy", slots: 200, minUse: 0.5, crowds: []crowd{flood, {49, 1, 0.18, true}}},
		{name: "10: all heavy, weights 1 and 20", slots: 40, minUse: 0.87, noTarget: true, crowds: []crowd{smallFlood, {4, 1, 0.2, false}, {5, 20, 4, false}}},
		{name: "20: all heavy", slots: 40, minUse: 0.87, noTarget: true, crowds: []crowd{smallFlood, {19, 1, 1, false}}},
		{name: "40: all heavy", slots: 40, minUse: 0.87, noTarget: true, crowds: []crowd{smallFlood, {39, 1, 0.5, false}}},
		{name: "80: all heavy", slots: 40, minUse: 0.87, noTarget: true, crowds: []crowd{smallFlood, {79, 1, 0.25, false}}},
	}
	rows := []string{"TENANTS\tSLOTS\tPROTECT\tQUIET GRANTED\tSHARE ERROR\tAT START\tSLOT USE"}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if !test.always && !*update {
				mark.Nightly(t, "the whole table takes minutes of CPU")
			}
			measure := func(protect bool) slotFigures {
				f := measureSlots(t, test.slots, protect, test.crowds)
				quiet := "-"
				if !math.IsInf(f.quiet, 1) {
					quiet = percent(f.quiet)
				}
				rows = append(rows, fmt.Sprintf("%s\t%d\t%t\t%s\t%s\t%s\t%s", test.name, test.slots, protect, quiet, percent(f.settled), percent(f.atStart), percent(f.use)))
				return f
			}
			on := measure(true)
			if on.settled > 0.15 && !test.noTarget || on.use < test.minUse {
				t.Errorf("share error %s, slot use %s", percent(on.settled), percent(on.use))
			}
			if slices.ContainsFunc(test.crowds, func(c crowd) bool { return c.quiet }) {
				if off := measure(false); on.quiet <= 2*off.quiet {
					t.Errorf("quiet tenants are granted %s with protect, and %s without", percent(on.quiet), percent(off.quiet))
				}
			}
		})
	}
	publish(t, "Slots with protect", rows)
}
