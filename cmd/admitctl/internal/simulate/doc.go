// Package simulate runs a workload against a policy in virtual time, on the same engine
// as production. A workload describes when jobs arrive and from which tenants, how long
// they take, how often they fail, and how workers get permits. The result is a Report,
// which includes whether each of the workload's expectations held.
//
// # The main path
//
//	Parse ──▶ Workload ──Run──▶ Report, Breaches
//
// A run is a queue of timed events: work arrives (arrive.go), a worker polls (poll.go) or
// calls Acquire (ask.go), a job ends (job.go), or a worker crashes. Each operation for the
// engine becomes one log entry, together with the parked polls that it may serve
// (apply.go), as on a real leader.
//
// The measurements are computed here, from the engine's responses: who holds which
// permits (ledger.go), which buckets may be delaying work (track.go), which work could be
// served (queue.go), whether grants follow the weights (contest.go, fair_bound.go),
// whether entitled tenants go first (reclaim.go), and which slots were idle (idle.go).
// The simulator reads bucket levels and yielding lanes from the engine, but judges
// fairness independently.
//
// # Terms
//
//   - A stream is one kind of work from one or more tenants.
//   - A source is one tenant's work in one stream.
//   - A tenantLane is one tenant's work in one lane.
//   - A fleet is a group of identical workers.
//   - Due work is scheduled and then claimed by polls. Other work uses Acquire, or a
//     sidecar's leased tokens.
//
// # Replays
//
// A Replay adds recorded requests to a workload (replay.go, playback.go). Counting
// eligible work assumes that all jobs of a stream have the same cost, so a replay skips
// those counts and the expectations that need them. It reports which tenants the policy
// affects instead (impact.go, demand.go, compare.go).
//
// # Randomness
//
// The same policy, workload and seed give the same report. Each stream has its own random
// numbers, seeded from the workload's seed and the stream's name, so that adding or
// removing a stream does not change the numbers of the others.
package simulate
