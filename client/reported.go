package client

import (
	"maps"
	"time"
)

// Report is what a handler has set on its claim. A zero field was not set.
type Report struct {
	// Done is from [Permit.SetDone].
	Done bool
	// Err is from [Claim.Fail].
	Err error
	// NextRun is from [Claim.SetNextRun].
	NextRun time.Time
	// ActualCost is from [Permit.SetActualCost].
	ActualCost *int64
	// ActualCosts are from [Permit.SetActualCosts] and [Permit.SetMeterCost].
	ActualCosts Amounts
	// Observed is from [Permit.SetObserved].
	Observed Amounts
	// LedgerKeys are from [Permit.SetLedgerKeys].
	LedgerKeys Keys
	// Unbilled, Overloaded and Estimated are from [Permit.SetUnbilled], [Permit.SetOverloaded] and [Permit.SetEstimated].
	Unbilled, Overloaded, Estimated bool
}

// Reported returns a copy of what the handler has set on the claim. It is for tests that call a handler directly:
//
//	claim := &client.Claim{Permit: &client.Permit{Tenant: "acme"}, Key: "digest", Attempt: 1}
//	err := sendDigest(ctx, claim)
//	next := claim.Reported().NextRun
func (c *Claim) Reported() Report {
	usage := report{}.withUsage(c.Permit)
	r := Report{
		Done: c.done.Load(), Unbilled: usage.Unbilled, Overloaded: usage.Overloaded, Estimated: usage.Estimated,
		ActualCosts: maps.Clone(usage.ActualCosts.Map()), Observed: maps.Clone(usage.Observed.Map()), LedgerKeys: maps.Clone(usage.LedgerKeys.Map()),
	}
	if usage.ActualCost != nil {
		r.ActualCost = new(*usage.ActualCost)
	}
	if err := c.failure.Load(); err != nil {
		r.Err = *err
	}
	if t := c.nextRun.Load(); t != nil {
		r.NextRun = *t
	}
	return r
}
