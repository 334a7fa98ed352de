// Package server answers the gRPC API of proto/admit/v1 from a Store.
//
// A handler reads the request (rules and conversion in one pass, so that only
// what was checked goes on), makes one call to the Store and converts the
// answer. It decides nothing: what may run is the business of package
// admission, and what is durable that of the Store.
//
// The files:
//
//   - *_service.go hold the handlers, one file for each service.
//   - session_*.go carry many calls on one stream: session_service.go reads and
//     begins them, session_answers.go answers, session_call.go is one of them.
//   - internal/convert validates requests and builds responses; internal/envoy does
//     the same for Envoy's protocol.
//   - auth.go authenticates callers, authorize.go applies internal/authz to their calls,
//     revocation.go ends the open ones, and audit.go logs changes and denials.
//   - internal/limiter rejects calls when too many are in flight.
//   - status.go alone turns errors into statuses. A refusal is not an error: it
//     is a decision in an answer. What an error's cause looked like inside is
//     logged and never sent.
//   - server.go puts it together: limits of the transport, interceptors, health,
//     reflection. It starts no goroutine but those that follow the store, which
//     Stop waits for, and one that reads for each session, which ends with it.
//   - router.go and forward_service.go have the leader decide what this node can't,
//     by way of package forward; reads.go lets reads wait until this node knows all
//     that the leader knew when they began.
//   - metrics.go counts decisions; collector.go shows the state at each scrape.
//     No label ever holds a tenant or a key.
//   - internal/tracing makes the spans of calls, and internal/debuglog logs the decisions
//     about a pool. Neither costs anything while it is off. store_wrappers.go connects them
//     to the Store.
//   - internal/eventhub wakes the WatchEvents calls of event_watch.go.
//   - internal/lanehistory keeps 15 minutes of lane samples, and internal/traffic counts each
//     tenant's grants and refusals.
//   - internal/apitest has the fake store, and the tests that use only the exported API.
package server
