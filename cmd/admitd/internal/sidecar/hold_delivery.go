package sidecar

import admitv1 "github.com/admitd/admit/proto/admit/v1"

// deliveryState says which release the sidecar owes the cluster for a hold.
type deliveryState uint8

const (
	// inUse means that no release is owed. It is the state of a new hold.
	inUse deliveryState = iota
	// orphaned means that the worker has disconnected. The permit is released as FAILED at endAt, unless the worker
	// returns.
	orphaned
	// missed means that the permit was granted after its caller had left. It is released as NOT_STARTED at endAt,
	// unless the worker returns.
	missed
	// pending means that the worker has sent a release, which the sidecar resends until the cluster responds. Only an
	// amend replaces that release.
	pending
	// suspect is like pending, but the release was in a batch that the cluster rejected as invalid, so the worker may
	// send a corrected release.
	suspect
)

// workerGone reports whether the sidecar wrote the release, for a worker that has gone.
func (s deliveryState) workerGone() bool { return s == orphaned || s == missed }

// workerReleased reports whether the release is the worker's own.
func (s deliveryState) workerReleased() bool { return s == pending || s == suspect }

type deliveryEvent uint8

const (
	workerLeft deliveryEvent = iota
	grantMissed
	// workerReturned means that a connection has acquired, renewed or released the permit.
	workerReturned
	releaseArrived
	amendArrived
	batchInvalid
	releaseInvalid
	dropped

	deliveryEvents
)

// deliveryTransitions maps an event and the current state to the next state. If a state is not listed for an event,
// the hold keeps its state and its release.
var deliveryTransitions = [deliveryEvents]map[deliveryState]deliveryState{
	workerLeft:     {inUse: orphaned},
	grantMissed:    {inUse: missed},
	workerReturned: {orphaned: inUse, missed: inUse},
	releaseArrived: {inUse: pending, suspect: pending},
	amendArrived:   {inUse: pending, suspect: pending, pending: pending},
	batchInvalid:   {pending: suspect},
	releaseInvalid: {pending: inUse, suspect: inUse},
	dropped:        {orphaned: inUse, missed: inUse, pending: inUse, suspect: inUse},
}

// changeDelivery applies an event to a hold, and reports whether the event has a transition from the current state. It
// is the only writer of h.delivery and h.release. Pass a nil release for an event that leads to inUse. The caller must
// hold t.mu.
func (t *table) changeDelivery(h *hold, e deliveryEvent, release *admitv1.ReleaseRequest) bool {
	to, applies := deliveryTransitions[e][h.delivery]
	if !applies {
		return false
	}
	if h.delivery.workerGone() {
		t.metrics.orphans.Dec()
	}
	if to.workerGone() {
		t.metrics.orphans.Inc()
	}
	h.delivery, h.release = to, release
	return true
}

// failureWorkerGone is the failure code that tells the engine that the worker died. The engine spreads out the
// retries of jobs that lose their worker twice in a row.
const failureWorkerGone = "sidecar.worker_gone"

// failedRelease is the release of a permit whose worker has disconnected. It reports FAILED, because the work may
// have begun.
func failedRelease(token string) *admitv1.ReleaseRequest {
	return &admitv1.ReleaseRequest{Token: token, Outcome: admitv1.Outcome_OUTCOME_FAILED, FailureCode: failureWorkerGone}
}

// refundRelease is the release of a permit that was granted after its caller had left. NOT_STARTED refunds every bucket.
func refundRelease(token string) *admitv1.ReleaseRequest {
	return &admitv1.ReleaseRequest{Token: token, Outcome: admitv1.Outcome_OUTCOME_NOT_STARTED}
}
