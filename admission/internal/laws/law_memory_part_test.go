package laws

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// Whoever fills one part of the memory budget, the other part keeps its quarter, even for the same tenants.
func TestAFullPartLeavesTheOtherItsQuarter(t *testing.T) { checkLaw(t, 6, fullPartLeavesAQuarter) }

// However many tenants fill a part from a lower lane, the top lane has room in it.
func TestLowerLanesLeaveMemoryForTheTopLane(t *testing.T) { checkLaw(t, 4, lowerLanesLeaveMemory) }

// A full backlog drains, although its handlers leave more behind than their jobs took. A handler is refused only when its
// tenant is down to one job at a time.
func TestClaimsStopBeforeHandlersAreRefused(t *testing.T) { checkLaw(t, 6, backlogDrains) }

const memoryBudget = 4 << 20

// hoarders fills a pool's memory. Its tenants' users have a KEY bucket that takes an hour to refill.
type hoarders struct {
	*leader
	names int
}

// A filler adds rows to one part of the budget, and reports false if any was refused for lack of memory.
type filler func(tenant, lane string) bool

func newHoarders(t *trial, lanes ...string) *hoarders {
	pool := admission.PoolPolicy{
		Name: poolName, PermitTTL: time.Minute, Categories: map[string]string{high: lanes[0], low: lanes[len(lanes)-1]},
		Buckets: []admission.BucketPolicy{{Name: "user", Scope: admission.ScopeKey, Key: "user", Capacity: 1, Refill: 1, Period: time.Hour}},
		Limits:  admission.LimitsPolicy{NewTenantsPerSecond: 1 << 20},
	}
	for _, name := range lanes {
		pool.Lanes = append(pool.Lanes, admission.LanePolicy{Name: name})
	}
	t.option("a daily window", 3, func(*rand.Rand) {
		pool.Buckets[0].Refill, pool.Buckets[0].Period, pool.Buckets[0].Calendar.Window = 0, 0, admission.WindowDay
	})
	t.option("finished jobs", 2, func(*rand.Rand) { pool.FinishedJobs.Enabled = true })
	h := &hoarders{leader: newLeader(t, pool)}
	h.log(admission.SetMemoryBudget{Bytes: memoryBudget})
	return h
}

func (h *hoarders) name() string {
	h.names++
	return fmt.Sprintf("%036d", h.names)
}

func (h *hoarders) schedule(tenant, lane string) bool {
	job := admission.JobSpec{Tenant: tenant, Key: fmt.Sprintf("%0128s", h.name()), Category: lane, Relative: true} // so fewer fill the budget
	return h.log(&admission.Schedule{Pool: poolName, Jobs: []admission.JobSpec{job}}).(*admission.ScheduleResult).Jobs[0].Status == admission.Scheduled
}

// logIn takes a permit for a new user, and releases it.
func (h *hoarders) logIn(tenant, lane string) bool {
	op := &admission.Acquire{Pool: poolName, Tenant: tenant, Category: lane, Cost: 1, Keys: admission.NewKeys(map[string]string{"user": h.name()})}
	got := h.log(op).(*admission.AcquireResult)
	h.must(got.Err)
	if got.Decision.Shed != nil {
		return false
	}
	h.log(release(got.Decision.Permit.Token, admission.OutcomeDone))
	return true
}

// fill adds rows until one is refused, and returns their size.
func (h *hoarders) fill(add filler, tenant, lane string) (bytes int64) {
	before := h.state.Memory().Used
	for n := 0; add(tenant, lane); n++ {
		if n > memoryBudget/50 {
			panic(fmt.Sprintf("seed %d: nothing was refused: %+v", h.trial.seed, h.state.Memory()))
		}
	}
	return h.state.Memory().Used - before
}

func (h *hoarders) drawParts(t *trial) (one, other filler) {
	if t.IntN(2) == 0 {
		t.kind = "a full backlog"
		return h.schedule, h.logIn
	}
	t.kind = "full of KEY values"
	return h.logIn, h.schedule
}

func fullPartLeavesAQuarter(t *trial) error {
	h := newHoarders(t, high, low)
	one, other := h.drawParts(t)
	t.option("a larger node before", 3, func(*rand.Rand) { h.log(admission.SetMemoryBudget{Bytes: 3 * memoryBudget}) })
	tenants := pick(t, 1, 3, 21)
	for i := range tenants {
		h.fill(one, fmt.Sprint("large", i), pick(t, high, low))
	}
	h.log(admission.SetMemoryBudget{Bytes: memoryBudget})
	t.option("a restore", 2, func(*rand.Rand) { h.restore() })
	// A tenant may hold two thirds of the quarter. The tenants' own rows take a little of it.
	if got, least := h.fill(other, pick(t, "large0", "new"), high), int64(memoryBudget/6-tenants*3000); got < least {
		return fmt.Errorf("after %d tenants filled one part, a tenant got %d bytes of the other, want %d", tenants, got, least)
	}
	return nil
}

func lowerLanesLeaveMemory(t *trial) error {
	h := newHoarders(t, high, low)
	add, _ := h.drawParts(t)
	tenants := 0
	for ; add(fmt.Sprint("small", tenants), low); tenants++ {
		h.fill(add, fmt.Sprint("small", tenants), low)
	}
	t.note("the lower lane closed after %d tenants", tenants)
	add("shop", high) // the tenant's own row is not measured
	if got, least := h.fill(add, "shop", high), int64(memoryBudget/32/32/2); got < least {
		return fmt.Errorf("the top lane accepted %d bytes, want %d", got, least)
	}
	return nil
}

func backlogDrains(t *trial) error {
	h := newHoarders(t, pick(t, []string{high, low}, []string{low})...)
	t.option("a larger node before", 3, func(*rand.Rand) { h.log(admission.SetMemoryBudget{Bytes: 2 * memoryBudget}) })
	tenants, users, workers := pick(t, 1, 4), 3+t.IntN(4), pick(t, 50, 1000)
	lane := pick(t, high, low)
	for i := range tenants {
		h.fill(h.schedule, fmt.Sprint("large", i), lane)
	}
	h.log(admission.SetMemoryBudget{Bytes: memoryBudget})
	t.note("%d tenants have %d jobs, each job has %d new users, and a poll takes %d", tenants, h.state.JobCount(), users, workers)
	for h.state.JobCount() > 0 {
		claims := h.log(&admission.NextDue{Pool: poolName, MaxItems: workers}).(*admission.NextDueResult).Claims
		if len(claims) == 0 {
			return fmt.Errorf("%d jobs stay: %+v", h.state.JobCount(), h.state.Memory())
		}
		running, full := map[string]int{}, false
		for _, claim := range claims {
			running[claim.Permit.Tenant]++
		}
		for _, claim := range claims {
			tenant := claim.Permit.Tenant
			for range users {
				served := h.logIn(tenant, pick(t, high, lane))
				if !served && running[tenant] > 1 {
					return fmt.Errorf("one of %d handlers was refused with %d jobs left: %+v", running[tenant], h.state.JobCount(), h.state.Memory())
				}
				full = full || !served
			}
		}
		for _, claim := range claims {
			h.log(release(claim.Permit.Token, admission.OutcomeDone))
		}
		if full {
			t.option("restores", 2, func(*rand.Rand) { h.restore() })
			h.runUntil(h.now + 61*time.Minute)
		}
	}
	return nil
}
