// Package client is the Go client for admit. It adds retries, failover and permit
// renewal to the generated gRPC stubs, which remain available on a [Client].
//
//   - [Client.Do] waits for a permit, renews it while a function runs, and releases it.
//     [Client.TryDo] returns a denial instead, and [Client.Take] takes only bucket tokens.
//   - [Client.Acquire], [Client.Renew] and [Client.Release] manage a permit by hand and
//     retry transient failures. See the RequestID field of [Work] for idempotency.
//   - [Client.Schedule] adds jobs, and a [Worker] claims and handles them when they are due.
//     [Client.RunNow] makes one due at once. See also [Client.ListJobs], [Client.CancelJobs] and [Client.Group].
//   - [WithTLS] and [WithToken] configure encryption and authentication.
//     [DialEnv] reads them and the address from the environment.
//   - Concurrent calls share one stream where the server supports it; see [WithSession].
//   - [WithShares] grants rate-limit checks in process, from leased tokens.
//
// # Terms
//
// A job is a unit of work that [Client.Schedule] stores until it is due. The API's identifiers call
// it an entry, as in EntrySpec. A claim is a due job with the permit to work on it.
//
// # Permit lifetime
//
// A permit is a lease: its holder must stop before it expires, even during a network
// partition. The client measures the TTL from when it sent the request that acquired or
// renewed the permit, plus any wait that the server reports. If no renewal succeeds within
// 85% of the TTL, it cancels the handler's context with cause [ErrPermitLost]. A permit that
// arrives with a third of its TTL gone is renewed before work starts. A handler that cannot stop
// promptly should pass Permit.Fence to the protected resource as a fencing token.
//
// A job without a lock key is the exception. It runs through an outage, until a node reports that its permit is lost.
//
// When the permit's max_hold ends, the cause is [ErrMaxHold]. If an operator revokes the
// permit, it is [ErrRevoked], at the next renewal. Both match ErrPermitLost.
//
// A cancelled context only asks the handler to stop. The client renews the permit, and so holds its
// lock, until the handler returns or the cluster reports the permit lost. A handler that returns nil has
// finished, even after a request to stop. One that stops early must return an error, such as ctx.Err().
//
// # Handler errors
//
// The error returned by a Worker's handler, or by the function passed to Do, sets the outcome of
// the release: nil is DONE, [ErrNothingFound] is DONE with a miss, [Throttled] is THROTTLED,
// [NotStarted] is NOT_STARTED, [Dead] is DEAD, [Snooze] is SNOOZED, and any other error is FAILED. These errors may be
// wrapped or joined. If there are several, the order of precedence is Throttled, NotStarted, Dead,
// any other error, Snooze, and then ErrNothingFound.
//
// A release that is neither DONE nor SNOOZED also has a failure code: that of a [Failure], or else the error's type,
// such as "net.OpError". Wrappers that add only text or an outcome are skipped. The code is "error"
// if there is no other type, and "panic" after a panic.
package client
