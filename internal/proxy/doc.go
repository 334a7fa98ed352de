// Package proxy is a reverse proxy that admits each request before it forwards it.
//
// A request passes through these files in order:
//
//   - handler.go finds its route (router.go) and tenant (caller.go, jwt.go), and reads it into a call (call.go);
//   - plan.go gives it a category and a [billing.Bill] under the pool's policy (pool.go, limits.go);
//   - serve.go is the loop: wait for a permit (admit.go, budget.go), attempt, and then answer, move on or wait again;
//   - attempt.go sends it to the target that [targets.Search] chose (upstream.go, transport.go), and names the outcome;
//   - outcome.go has the next step, the blame (feedback.go) and the charge (charge.go) for each outcome;
//   - disconnect.go decides how long it outlives its caller, and record.go logs it.
//
// own_budget.go serves the one path that is not forwarded. health.go and probe.go watch the targets.
//
// DESIGN.md has the reasons. docs/reference/proxy.md and billing.md have the rules as users see them.
package proxy
