package scenario

import (
	"time"

	"github.com/admitd/admit/admission"
)

// outcome accumulates the results of a step over all of its repetitions.
type outcome struct {
	run  *run
	pool string

	granted, shed, replayed      int64
	waiting, borrowed, wouldShed int64
	// lastShed is the most recent shed. It may also be a shed that shadow mode only reported, or the result of an
	// explain step.
	lastShed *admission.Shed
	// limits are the bucket levels that the last grant with report_limits reported.
	limits []admission.TakeLevel

	// grants and expired name the queued Acquires that were granted or shed during the
	// step.
	grants, expired []string

	claims    map[string]int64
	keys      []string
	attempts  map[string]int64
	cost      map[string]int64
	costs     map[string]admission.Amounts
	dueAt     map[string]time.Duration // since the test's start; see readDueAt
	lastCall  *admission.NextDueResult
	nextDueIn time.Duration

	leases        []admission.LeaseResult
	bucketIgnored bool
	atMaxHold     bool
	loss          admission.LossReason

	revoked, redriven int64
	// waitsFor is the earlier ordered job that the explained job waits for.
	waitsFor string

	// refusal is the reason code of the last error or shed schedule step, and message is its text.
	refusal, message string

	// failedWant and failedGot say why the step could not be carried out.
	failedWant, failedGot string
	// returned is the tokens that a reset or credit gave back.
	returned int64
}

// refuse records err, unless it is nil, and reports whether there was an error.
func (o *outcome) refuse(err *admission.Error) bool {
	if err == nil {
		return false
	}
	o.refusal, o.message = string(err.Reason), err.Text()
	return true
}

// fail records that the step could not be run, which always fails the test.
func (o *outcome) fail(want, got string) {
	o.failedWant, o.failedGot = want, got
}

func (o *outcome) decided(d *admission.Decision) {
	if d.Shed != nil {
		o.shed++
		o.lastShed = d.Shed
		return
	}
	if d.Waiter != (admission.WaiterKey{}) {
		o.waiting++
		return
	}
	o.granted++
	if d.Borrowed {
		o.borrowed++
	}
	if d.WouldShed != nil {
		o.wouldShed++
		o.lastShed = d.WouldShed
	}
	if d.Replayed {
		o.replayed++
		return
	}
	o.run.grants[owner{d.Permit.Pool, d.Permit.Tenant}]++
}

// ended records that the queued Acquire with this name was granted or shed.
func (o *outcome) ended(name string, end admission.WaitEnd) {
	d := &end.Result.Decision
	if d.Shed != nil {
		o.expired = append(o.expired, name)
		return
	}
	o.grants = append(o.grants, name)
	o.run.grants[owner{end.Pool, end.Tenant}]++
	o.run.permits[name] = d.Permit
}

func (o *outcome) claimed(c *admission.Claim, replayed bool) {
	if o.claims == nil {
		o.claims, o.attempts = map[string]int64{}, map[string]int64{}
		o.cost, o.costs = map[string]int64{}, map[string]admission.Amounts{}
		o.dueAt = map[string]time.Duration{}
	}
	o.dueAt[c.Key] = c.DueAt.Sub(o.run.state.Origin)
	o.cost[c.Key], o.costs[c.Key] = max(c.Cost, 1), c.Costs
	o.claims[c.Permit.Tenant]++
	o.attempts[c.Key] = int64(c.Attempt)
	o.keys = append(o.keys, c.Key)
	if !replayed {
		o.run.grants[owner{c.Permit.Pool, c.Permit.Tenant}]++
	}
}

var leaseNames = map[admission.LeaseResult]string{
	admission.LeaseRenewed: "RENEWED", admission.LeaseReleased: "RELEASED",
	admission.LeaseAlreadyReleased: "ALREADY_RELEASED", admission.LeaseLost: "LEASE_LOST",
	admission.LeaseCancelled: "CANCELLED",
}
