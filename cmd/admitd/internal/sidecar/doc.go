// Package sidecar serves the admit API to the workers of one machine, and forwards their calls to
// the cluster.
//
// The cluster decides each call, except for rate-only requests that the sidecar can grant from
// leased tokens or, in an outage, by the policy's on_loss. With a sidecar, workers need not find the
// cluster or its leader, nor renew their own permits:
//
//   - The Acquire, Renew and Release calls of all workers share one stream to the leader. Other
//     calls are forwarded separately. Idempotent calls are retried.
//   - A permit is renewed while its worker lives, or stays connected if its process is unknown, up to a maximum lifetime. A permit with
//     a lock key is renewed even after a cancel or its max_hold, and any claim after a cancel (but see table.beginRenew).
//   - A release ends the renewals, and is resent until the cluster responds (table_release.go).
//   - The permits of a worker that has gone are released after a grace period.
//
// A permit belongs to the connection that last acquired or renewed it. Permits are saved in a
// journal (journal.go), from which a restarted sidecar resumes renewing them (recovery.go).
//
// # Lost permits
//
// A permit that the sidecar renews can still be lost, for example while the cluster has no quorum,
// while the sidecar is down, or at its maximum lifetime or recovery timeout. The worker finds out
// from its own Renew or Release, or when the protected resource checks the permit's fence.
//
// # Files
//
// sidecar.go wires the parts together. gate.go and status.go wrap each call. admission.go serves
// AdmissionService through upstream.go, session.go serves the same calls on a worker's session, and
// passed.go forwards the other services. table.go tracks which worker holds which permit, hold.go
// has the states of one permit, and keeper.go renews and releases permits. Package share holds the
// leased tokens, which envoy.go also uses. run.go starts and stops the process and its listeners.
package sidecar
