// Package proxy is a reverse proxy that admits each request before it forwards it.
//
// A request passes through these files in order:
//
//   - handler.go finds its route (router.go), and bounds what it may hold (fair_limit.go);
//   - caller.go finds its tenant, route.go its category, and keys.go its user;
//   - bill.go prices it, from the [provider], prices.go and the pool's policy (pool.go, limits.go);
//   - exchange.go waits for a permit, behind refusals (backoff.go) and within the budgets (budget.go);
//   - failover.go chooses its target (target.go);
//   - attempt.go sends it (pacer.go, transport.go), passes the response on (response.go) and settles the permit;
//   - feedback.go applies what the response says of the provider's limits, and overload.go whether it was late.
//
// docs/guides/proxy.md is the manual.
package proxy
