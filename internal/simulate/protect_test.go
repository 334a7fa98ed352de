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
	return r.report(0).Pools[0]
}

// Beside a tenant that offers 20 times the limit, a quiet one has 99% of its calls granted,
// heavy ones split the rest by weight within 10%, and 95% of the refill is used.
func TestProtectRate(t *testing.T) {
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
			if !test.always && !allFigures() {
				t.Skip("runs with make fairness")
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

// Slots cannot be taken back, so there is no target: protect must help the quiet tenants,
// and cost at most 13% of the slots.
func TestProtectSlots(t *testing.T) {
	parallelUnlessUpdating(t)
	flood := crowd{1, 1, 400, false}
	tests := []struct {
		name   string
		crowds []crowd
	}{
		{"2", []crowd{flood, {1, 1, 4.5, true}}},
		{"3: heavy weights 1:3", []crowd{flood, {1, 3, 60, false}, {1, 1, 1.8, true}}},
		{"50: 25 heavy", []crowd{flood, {24, 1, 4, false}, {25, 1, 0.18, true}}},
	}
	rows := []string{"TENANTS\tPROTECT\tQUIET GRANTED\tSHARE ERROR\tSLOT USE"}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			if len(test.crowds) > 2 && !allFigures() {
				t.Skip("runs with make fairness")
			}
			var quiets, uses []float64
			for _, protect := range []bool{false, true} {
				callers, overrides := callersOf(test.crowds)
				policy := fmt.Sprintf("pools: [{name: p, max_active: 200, fairness: {protect: %t}, %s}]", protect, overrides)
				use := *simulateCallers(t, policy, callers, 0, "2m", "{exponential: 10s}").SlotUse
				quiet, heavy := protection(callers)
				quiets, uses = append(quiets, quiet), append(uses, use)
				rows = append(rows, strings.Join([]string{test.name, fmt.Sprint(protect), percent(quiet), percent(heavy), percent(use)}, "\t"))
			}
			if quiets[1] <= 2*quiets[0] || slices.Min(uses) < 0.87 {
				t.Errorf("without and with protect: quiet granted %.3f, slot use %.3f", quiets, uses)
			}
		})
	}
	publish(t, "Slots with protect", rows)
}
