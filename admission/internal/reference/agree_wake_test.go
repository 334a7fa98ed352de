package reference

import (
	"slices"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// A job that waits for its tenant's tokens returns to the fair queue in the first log entry after they refill. Only then
// is capacity set aside for it. Deadline leaves that wakeup to the worker's poll, which saves a log entry for each job.
// Until then, a denial without a log entry does not list what the job will keep.

// wakesJobs reports whether a log entry at that instant would wake due entries.
func (a *agreement) wakesJobs(at admission.Instant) bool {
	return slices.ContainsFunc(a.rows, func(row admission.Row) bool {
		flow, ok := row.(admission.FlowRow)
		return ok && flow.Seats[0].WakeAt > a.n.t && flow.Seats[0].WakeAt <= at
	})
}

// foretellAfterUpkeep is foretell for a log entry that wakes jobs, evicts tenants or ends a drain. It asks a copy of the core that has done so.
func (a *agreement) foretellAfterUpkeep(e admission.Entry) func([]admission.Result) {
	woken, empty := *a, e
	empty.Ops = nil
	woken.core, woken.rows = a.restored(), nil
	woken.core.Apply(a.asLogged(empty))
	return woken.foretell(e)
}

func TestADenialListsTheSlotOfAJobThatItsLogEntryWakes(t *testing.T) {
	const period = 100 * time.Millisecond
	s := script(t, admission.PoolPolicy{MaxActive: 1, Buckets: []admission.BucketPolicy{
		{Name: "own", Scope: admission.ScopeTenant, Capacity: 1, Refill: 1, Period: period},
	}})
	holder := s.do(0, ask("b", 1))[0].(*admission.AcquireResult).Decision.Permit.Token
	s.do(0, &admission.Acquire{Pool: "p", Tenant: "a", Cost: 1, RateOnly: true})
	// The job of a lacks tokens. That of c lacks the slot, so the poll leaves a lease for one.
	s.do(0, plan("a", "k"), plan("c", "k"), &admission.NextDue{Pool: "p", MaxItems: 1})
	s.do(0, admission.Unschedule{Pool: "p", Tenant: "c", Key: "k"})
	s.do(0, &admission.Release{Token: holder, Outcome: admission.OutcomeDone, ActualCost: admission.Absent, RetryAfter: admission.Absent})

	want(t, "limits before the refill", len(refusal(t, s.do(0, ask("b", 5))[0]).Blocking), 1)
	slot := refusal(t, s.do(period, ask("b", 5))[0]).Blocking[0]
	want(t, "first limit after the refill", slot.Name, "max_active")
	want(t, "slots set aside", slot.Reserve, 1)
}
