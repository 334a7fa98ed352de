package reserve

import "time"

// These are all the tuned constants of the reservation rule. Changing one changes decisions, and needs a feature level.
const (
	// A lease lasts leasePolls times the interval between its polls, from ShortestLease to LongestLease. So it suits
	// a worker that polls on a timer, and ends soon after a busy one stops.
	leasePolls    = 3
	ShortestLease = 2 * time.Second
	LongestLease  = time.Minute

	// promptLease is the longest lease that keeps more than one slot. Unlike tokens, idle slots are lost.
	promptLease = 3 * time.Second

	// RecheckAfter bounds how long work waits behind its tenant's set-aside before it is checked again. The work
	// ahead can lose its set-aside through another tenant's grant or a pause, which do not requeue this tenant.
	RecheckAfter = time.Second

	// DrainGrace is how long a permit may have run for new work to drain a concurrent bucket behind it. Work that has stepped
	// aside is checked at least as often.
	DrainGrace = time.Minute

	// MovedPerGrant bounds the leased flows whose saved turns one grant cuts. If it cut only one's, that one would go
	// behind a flow that lags more, each time that its turn has come.
	MovedPerGrant = 8
)
