package sidecar

import (
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// hold is a permit that the sidecar keeps for a worker. The table's lock guards it.
//
// It has two states, because two questions are independent: may the sidecar renew the permit (hold_renewal.go), and
// which release does it owe the cluster (hold_delivery.go)? A dead worker's permit is still renewed during the grace
// time, and one with an invalid release is neither renewed nor released. For example:
//
//	                                renewal    delivery
//	The worker claims a job         renewing   inUse
//	Its connection closes           renewing   orphaned
//	It reconnects, and renews       renewing   inUse
//	It sends DONE in an outage      finished   pending
//	The cluster responds            the table drops the hold
//
// The states say what may happen, and renewAt and endAt say when.
type hold struct {
	id     uint64
	token  string
	worker *worker
	// tenant is empty if the sidecar did not see the grant, or has restarted since.
	tenant string
	// ttl is the TTL of the latest grant or renewal. born is when the sidecar first saw the permit.
	ttl  time.Duration
	born time.Time
	// until estimates when the permit expires unless it is renewed.
	until time.Time
	// renewAt and endAt are when the hold is due in table.renewals and table.ends. Zero means not scheduled.
	renewAt, endAt time.Time

	renewal renewalState
	terms   renewalTerms
	// recoveredAt is when the hold was first restored from the journal after a restart. It is zero once a
	// connection owns it.
	recoveredAt time.Time

	delivery deliveryState
	// release is the request that the sidecar owes the cluster. Every delivery state but inUse has one.
	release *admitv1.ReleaseRequest
}
