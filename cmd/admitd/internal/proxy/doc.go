// Package proxy is a reverse proxy that admits each request before it forwards it.
//
// A request passes through these files in order:
//
//   - handler.go finds its route (router.go) and tenant (caller.go, jwt.go), and parses it into a call (call.go).
//   - owner.go checks that the stored objects that it names are its tenant's.
//   - plan.go gives it a category and a [billing.Bill] under the pool's policy (pool.go, limits.go).
//   - serve.go is the main loop: wait for a permit (admit.go, budget.go), make an attempt, and then respond,
//     fail over or wait again.
//   - attempt.go sends it to the target that [targets.Search] chose (upstream.go, transport.go), and classifies the
//     outcome.
//   - outcome.go maps each outcome to the next step, the effect on the target (feedback.go) and the charge (charge.go).
//   - disconnect.go decides how long it continues after its caller disconnects, and record.go logs it.
//
// own_budget.go serves /_admit/budget, and models.go filters or merges the lists of models. health.go and probe.go
// watch the targets.
//
// DESIGN.md explains the design. docs/reference/proxy.md and billing.md have the rules as users see them.
package proxy
