package sidecar

// renewalState says whether the sidecar may renew a hold.
type renewalState uint8

const (
	// renewing is the state of a new hold.
	renewing renewalState = iota
	// recovered means that the hold was restored from the journal, and no connection owns it. It is renewed until its
	// worker exits, or for RecoveryTimeout if its process is unknown.
	recovered
	// aged means that the hold has reached MaxLifetime. Only its worker can still renew the permit.
	aged
	// finished means that the worker has sent a release, valid or not. The sidecar never renews the permit again.
	finished
)

type renewalEvent uint8

const (
	restored renewalEvent = iota
	adopted
	lifetimePassed
	workEnded

	renewalEvents
)

// renewalTransitions maps an event and the current state to the next state. A state that is not listed for an event
// does not change.
var renewalTransitions = [renewalEvents]map[renewalState]renewalState{
	restored:       {renewing: recovered},
	adopted:        {recovered: renewing},
	lifetimePassed: {renewing: aged, recovered: aged},
	workEnded:      {renewing: finished, recovered: finished, aged: finished},
}

// changeRenewal applies an event to a hold. It is the only writer of h.renewal. The caller must hold t.mu.
func (t *table) changeRenewal(h *hold, e renewalEvent) {
	to, changes := renewalTransitions[e][h.renewal]
	if !changes {
		return
	}
	h.renewal = to
	if to == aged {
		t.metrics.lapsed.Inc()
	}
}

// renewalTerms are the reasons to renew a permit with until_released, which keeps it past a cancel and
// max_hold. They are independent of renewalState.
type renewalTerms struct {
	// untilReleased means that the worker has itself renewed the permit with until_released.
	untilReleased bool
	// keepLock means that the permit has a lock key, which must outlast a cancel and max_hold because the work may
	// still run. A worker's Renew without until_released clears it; see table.beginRenew.
	keepLock bool
	// keepKey means that the permit is a claim. A cancel then sets keepLock, so that the key's next run waits for this
	// one. It is cleared as keepLock is.
	keepKey bool
}
