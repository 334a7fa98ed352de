package admission

// This file names the rules. ruleLevels in feature_level.go gives each its level.

// A rule is a change of behaviour that a feature level introduces. Code checks it by name, with FeatureLevel.has. The
// earlier behaviour is either in a legacy_ file or next to the check. CHANGELOG.md describes the changes for
// operators.
type rule uint8

const (
	// extendedIDs: identifiers may contain Unicode letters and more punctuation.
	extendedIDs rule = iota
	// boundedRefunds: a refund excludes the tokens that have already refilled since the grant.
	boundedRefunds
	// keepFixedUsage: lowering the capacity of a one_shot or window bucket forgives none of its usage.
	keepFixedUsage
	// shedExhaustedWaiters: a queued Acquire is shed once a one_shot bucket has too few tokens left for it.
	shedExhaustedWaiters
	// throttleAllBuckets: a THROTTLED release need not name a bucket, and a claim's release is not rejected for the
	// bucket that it names.
	throttleAllBuckets
	// tenantOnlyReleases: Release.TenantOnly is honoured.
	tenantOnlyReleases
	// rememberExpiredPermits: the result of a late call for an expired permit names its pool and tenant.
	rememberExpiredPermits
	// arriveAtBack: an arriving tenant joins the back of the fair queue.
	arriveAtBack
	// evictDespiteTags: an idle tenant with the default settings stops counting against limits.tenants even if it
	// still has a tag (its place in a fair queue).
	evictDespiteTags
	// pollsCountByLane: a NextDue call holds back the fair queues' virtual time (see package fairqueue) only in the
	// lanes that it requests.
	pollsCountByLane
	// oldestBreaksTies: when several of a tenant's flows rejoin the fair queues together, the one with the oldest
	// work joins first. See flow.
	oldestBreaksTies
	// blameNewerWaiter: a waiter queued behind a newer waiter of its flow is shed with the reason that blocks
	// the newer one.
	blameNewerWaiter
	// waitersKeepCategory: a waiter remembers its category.
	waitersKeepCategory
	// yieldToAdmissible: a lane yields (stops granting in favour of higher lanes) only to backlog that its tenants'
	// own limits would admit.
	yieldToAdmissible

	// Level 3.

	// setAside: blocked work can have its cost set aside, so that later work cannot take those tokens, or be parked
	// outside its queue until it fits. It selects level3Rule.
	setAside
	// orderWithinTenant: a tenant's own work is served by lane and then by arrival, even across its flows.
	orderWithinTenant
	// zeroSkipsBucket: a bucket does not block work whose charge in it is 0. Such work has its own fair queues; see
	// track.
	zeroSkipsBucket
	// queuesFollowPolicy: after a policy edit, queued work moves to the lane and fair queues (see track) that the new
	// policy gives it.
	queuesFollowPolicy
	// protectWithinClass: fairness.protect divides tokens only among work of the same lane and class (entitled or
	// borrowing; see classKind).
	protectWithinClass
	// yieldToRunnable: a lane does not yield to higher lanes' backlog that is blocked by a POOL bucket that a
	// yield cannot help with, such as a daily window or a category's bucket; see poolRoom.
	yieldToRunnable
	// arriveByMedian: a tenant joins a fair queue at a distance based on the median grant instead of the mean, so one
	// large grant does not send it far back.
	arriveByMedian
	// cappedWorkKeepsTurns: a track (see that type) whose work was blocked by a tenant's slot cap does not go to the
	// back of its lane when it resumes. Under fairness.protect, neither does the blocked work itself.
	cappedWorkKeepsTurns

	// unhashedMessages: the digest of results leaves out Error.Message.
	unhashedMessages
	// refundUnspent: if a release reports no cost, NOT_STARTED returns its tokens, and THROTTLED returns those of
	// window and one_shot buckets.
	refundUnspent
	// manyBuckets: a pool may have up to MaxPoolBuckets buckets, and they may name as many categories.
	manyBuckets
	// feedbackFollowsGrant: a release settles by what its grant charged, even after a policy edit. A grant from an
	// earlier window does not change the current one, unless it is a token lease.
	feedbackFollowsGrant
	// observedAtGrant: a bucket level that the provider reported counts as of the grant, so the refill since then is
	// added.
	observedAtGrant
	// backOffWithoutPeriod: the pause after a 429 also doubles in a bucket that has no period.
	backOffWithoutPeriod
	// correctFarBoundaries: a window that ends implausibly far ahead gets the end that the clock implies now.
	correctFarBoundaries

	// scheduleMeansRun: Schedule replaces an identical job that became a dead letter while queued, a rerun restarts
	// deadline_in, and the result says so if the job will not run.
	scheduleMeansRun
	// deadLetterOversized: a queued job that no longer fits a bucket becomes a dead letter.
	deadLetterOversized

	// tableOverflow: a full table that tenants share accepts a tenth more rows from tenants that hold less than an
	// equal share; see package occupancy.
	tableOverflow
	// evictRequestIDs: a full request ID table evicts IDs whose permits have ended, from the tenant with the most
	// IDs. An ID that carries its own retry period (see idempotency.RetryFor) is dropped early.
	evictRequestIDs

	// protectSlotsByLane: fairness.protect divides slots by weight, within one lane and class (see classKind).
	protectSlotsByLane

	// guardUsage: a policy that would erase window or one_shot usage needs Force.
	guardUsage

	// eventsNameWorkers: the events of dead letters and expired permits have the worker's ID.
	eventsNameWorkers

	// Level 4.

	// boundedSetAsides: slots are set aside (kept free for waiting work) for at most one job per tenant and one
	// NextDue call per lane. A sliding or MINUTE POOL bucket is paced (see internal/limit/pace.go) while queued
	// work lacks its tokens. It selects setAsideRule.
	boundedSetAsides
	// surviveClockJumps: a jump of the wall clock does not immediately skip windows, and due times are
	// repaired after it.
	surviveClockJumps
	// permitsKeepCategory: a permit remembers its category even if no bucket names it, so that a concurrent bucket
	// that is added later can count the permit.
	permitsKeepCategory
	// followTimeZones: a bucket whose time zone changes keeps its window and usage.
	followTimeZones
	// waitersOutlastFailover: after a leader change, a waiter keeps its position for a minute without a caller.
	waitersOutlastFailover
	// rerunKeepsOrder: if an ordered job does not succeed, a rerun in the same order inherits its position, so later
	// jobs still wait.
	rerunKeepsOrder
	// readyInTurns: queues that are due together become ready round-robin between tenants.
	readyInTurns
	// throttleKeys: THROTTLED that names a KEY bucket pauses the permit's key.
	throttleKeys
	// reportBudgets: results mark amounts of money, and a budget that is nearly or wholly spent emits an event.
	reportBudgets
	// yieldWithinKeys: a lane yields to higher lanes' backlog only as far as that backlog's locks and KEY buckets
	// would admit it; see keyRoom.
	yieldWithinKeys
	// wakeByBucket: a window boundary or a refund wakes only the work that is parked (waiting outside its queue) for
	// that bucket, and only a bounded amount in one log entry.
	wakeByBucket
	// waitForRefunds: a window or one_shot bucket does not refuse a waiter that would fit if the live permits were
	// refunded.
	waitForRefunds
	// shedEverySuccessor: after a Schedule call has shed an ordered job, it also refuses later jobs of that order
	// that would replace or rerun an existing job.
	shedEverySuccessor
	// boundedWork: a tenant's blocked work is taken out of its queues and rechecked in batches, and each of its flows
	// counts against the limits on the work that one log entry does.
	boundedWork

	// Level 5.

	// boundedKeeping: work that waits for a concurrent bucket sets capacity aside from its own lane only
	// while the permits that block it are young; see fair_aside_bound.go.
	boundedKeeping
	// queuesByKeysRead: a request key that none of a job's buckets reads does not give the job a separate queue.
	queuesByKeysRead
	// pacedExpiry: permits that time out together are expired a few per log entry, and each pool has its own budget.
	pacedExpiry

	// ledgerKeepsTenants: unless usage.rows_per_day is set, each further tenant still gets a row in the usage ledger
	// after the day's rows are full.
	ledgerKeepsTenants
	// trackForCorrections: a budget (see limit.Bucket.IsBudget) records its last reset and any spending beyond its
	// debt limit, and that spending counts as used.
	trackForCorrections
	// judgeSignalShare: an adaptive limit falls according to the fraction of calls that report throttling or
	// overload, not with each report.
	judgeSignalShare
	// pauseDeadKeys: a key of an adaptive bucket whose jobs fail at its lowest limit is paused, and then tried with
	// one call at a time; see adaptive.Breaker.
	pauseDeadKeys
	// sendThrottledBack: a job that is throttled on an adaptive key doubles its own delay. It goes behind the
	// key's other jobs, as does a job that reports overload, unless it is ordered or recurring.
	sendThrottledBack
	// pauseNarrowest: THROTTLED with a retry_after and no bucket pauses only the narrowest of the permit's adaptive
	// buckets.
	pauseNarrowest
	// editOnlyChanges: a policy edit skips the pools that it does not change, and the idle keys of adaptive buckets.
	editOnlyChanges
	// tenantPlans: a pool has plans, and an edit that changes only those reaches its tenants over several log entries.
	tenantPlans
	// shortSharedBackoff: a POOL bucket's backoff after 429s stops doubling at longestSharedBackoff, and a DONE
	// release resets it.
	shortSharedBackoff
	// delayRepeatedThrottles: a job that is throttled again waits longer than the pause that it causes. See
	// throttleJob for the exceptions.
	delayRepeatedThrottles
	// spreadCrashRetries: a job whose claims expire twice in a row gets a random retry delay, which separates it from
	// the jobs that crashed with it.
	spreadCrashRetries

	// Level 6.

	// cancelledClaimsKeepOrder: the claim of a cancelled ordered job blocks its whole lock until it ends.
	cancelledClaimsKeepOrder
	// settleLate: a cost can still be reported for an ended permit, and a full table of ended permits evicts from the
	// tenant that has the most.
	settleLate
	// pauseByLane: a 429 does not pause a POOL bucket for the lanes above its own.
	pauseByLane
	// keyCapacities: a plan, a tenant or one key can have its own capacity in a KEY bucket, and KEY budgets have events.
	keyCapacities
	// boundPlanDebt: a change of plan leaves at most one period's debt in a refilling bucket.
	boundPlanDebt
	// meteredOneShots: a one_shot bucket may have a meter.
	meteredOneShots

	// Level 7.

	// reportLocks: a permit reports whether it holds a lock key.
	reportLocks
	// keepRecentEnded: a full table of ended permits evicts only from its older half.
	keepRecentEnded
	// recordTakeOnce: the usage ledger records a Take operation once for each tenant, and not once for each part.
	recordTakeOnce
	// scaleAsGranted: a permit with RatePercent settles as it was charged, even if a bucket has since started or
	// stopped being a rate limit; see limit.Bucket.IsRate.
	scaleAsGranted

	// Level 8.

	// countThrottles: a job counts all its 429s in a row, and not only those that doubled its delay.
	countThrottles
	// spreadSidecarCrashes: a claim that a sidecar releases for a dead worker counts as an expiry for spreadCrashRetries.
	spreadSidecarCrashes
	// refuseBeforeRegister: a refused release of a spent grant does not count as activity of its tenant.
	refuseBeforeRegister
	// recheckAfterStepBack: if the wall clock steps back and another job becomes its flow's first, that job's lock and order
	// are checked before it is claimed.
	recheckAfterStepBack

	// Level 9.

	// rerunByDefault: Schedule of a running job runs it again afterwards unless the spec opts out, and never cancels its claim.
	rerunByDefault
	// oneRunPerKey: a job is parked while another run of its key is live; see due_overlap.go.
	oneRunPerKey
	// jobsSkipTenantRate: limits.new_tenants_per_second neither refuses jobs nor is charged by them.
	jobsSkipTenantRate
	// jobsFollowPolicy: a job takes its retry settings and its cadence from the current policy, and a lane can have its own retry.
	jobsFollowPolicy
	// cancelIsFinal: a cancel removes dead letters too, and a job whose runs stand in for each other keeps only one.
	cancelIsFinal
	// retriesFitJob: a retry's delay respects the job's deadline and its own retry_after, and has jitter by tenant and key.
	retriesFitJob
	// refuseMisspeltKeys: a request or job is an error if it lacks the key of one of its KEY buckets, and has one that nothing reads.
	refuseMisspeltKeys
	// goneWorkerIsLost: a sidecar's release for a dead worker is settled at the permit's cost_if_lost.
	goneWorkerIsLost
	// amendKeepsCosts: an amendment keeps the earlier costs that it does not name.
	amendKeepsCosts
	// keepSecret: the state keeps the secret of an Upgrade.
	keepSecret
	// pausedGroupsOverflow: tableOverflow also applies to limits.paused_groups.
	pausedGroupsOverflow
	// layerOverrides: a runtime override holds only the fields that were set, and is layered over the policy's override.
	layerOverrides
	// guardData: a policy that deletes stored data needs Force.
	guardData
	// pauseGroupsInSteps: a group's pause or resume reaches its queues over several log entries; see due_group.go.
	pauseGroupsInSteps
	// pauseLanesInSteps: a lane's pause or resume, or that of a move, reaches the tenants over several log entries.
	pauseLanesInSteps
	// parkBacklogsInSteps: a dispatch parks only a few queues in a row of a tenant with very many; see parkRunLimit.
	parkBacklogsInSteps
	// sweepByTenant: a change to a tenant's settings scans only its own jobs, and sweeps take smaller steps.
	sweepByTenant

	// Level 10.

	// dropUnreadKeys: an ended permit keeps only the keys that a KEY bucket or the usage ledger reads.
	dropUnreadKeys
	// shrinkIdleTenants: an idle tenant that stays for its quota loses its flows; see tenant_idle_flow.go.
	shrinkIdleTenants
	// editInSteps: a policy edit visits only what depends on the changed fields, and reaches the tenants over several log
	// entries, as does the removal of a pool or a lane; see policy_edit.go.
	editInSteps
	// throttleOnlyNamed: a 429 that names a bucket which its job did not charge pauses no bucket, and delays only the job.
	throttleOnlyNamed
	// locksByLane: waiters get a lock by lane, and only then in order of arrival.
	locksByLane
	// callsTakeTenantSlots: a shared call takes one slot of each tenant whose jobs it carries; see permit_call.go.
	callsTakeTenantSlots
	// rememberRemovedNames: a key or meter that a removed bucket read does not count as misspelt.
	rememberRemovedNames
	// refundUnreportedMeters: after NOT_STARTED or THROTTLED, a cost for one meter does not keep the others' estimates.
	refundUnreportedMeters

	// nameNextRun: a release can name its job's next run; see due_next_run.go.
	nameNextRun
	// retryUntilOvertaken: an occurrence has the attempts of any job, until the next one is due.
	retryUntilOvertaken
	// keepRecurrence: a one-time Schedule of a recurring job's key is refused.
	keepRecurrence
	// jobsFollowCadence: shortening a cadence's max reaches the jobs that already wait.
	jobsFollowCadence
	// rememberCancelledDone: a cancelled claim that is released as DONE leaves its dedupe record.
	rememberCancelledDone
	// claimsStateAttempts: a claim reports the max_attempts that its job or the policy states.
	claimsStateAttempts
	// missedKeepsLock: work that found its lock busy when its key had tokens keeps the lock until it has them again.
	missedKeepsLock
	// recordDelays: a job counts all the 429s of its run. Its finished record keeps them, its last failure code and its
	// lane, and Unschedule reports how a finished job ended.
	recordDelays
	// failuresKeepTurn: with UnitCost, only work that is done, or held no slot, gets a refund of its fair-queue tag, and
	// it still counts as a cost of 1.
	failuresKeepTurn
	// refundsKeepPace: each grant advances its flow's tag by at least half of the flow's average, whatever is refunded, and
	// with UnitCost an arrival starts one typical actual cost above the virtual time.
	refundsKeepPace
	// creditRefundedTokens: fairness.protect and min_share count a refund only as far as the bucket gets its tokens back.
	creditRefundedTokens
	// paceWhenReserved: work paces only the buckets in which it may set its cost aside, so none while another limit stops it.
	paceWhenReserved
	// idleAfterBoundary: a tenant that became idle while the end of its window was unknown is forgotten too.
	idleAfterBoundary

	// Level 11.

	// packJobs: a job is charged by the size of its record, and the limits on jobs default to more than the budget holds.
	packJobs
	// shareCounts: a full table of a pool refuses no tenant that holds less than an equal share of its limit.
	shareCounts
	// splitBudget: the backlog and everything else have separate parts of the memory budget, and a tenant's claims wait
	// while their handlers might lack memory.
	splitBudget
	// packUsage: the usage ledger is charged by the packed size of its rows, and folds none for lack of memory.
	packUsage
	// packRecords: receipts and finished records are charged by their packed size, and a lane keeps a million records by default.
	packRecords
	// shareValues: a lane gets its min_share of an all_tenants value too; see fair_value_share.go.
	shareValues
	// shareReserves: a lane may have a min_share and leave tokens. See fair_share_reserve.go.
	shareReserves
	// lingerAfterShortCalls: any shared call that lacks jobs makes its kind of job linger again.
	lingerAfterShortCalls
	// watchOrderedKeys: the first job of an order can mark its key as dead, a resume of the key ends that job's retry delay,
	// and a failing key is remembered until its jobs' retries.
	watchOrderedKeys
	// ordinaryNames: keys, routes and groups may contain the space and all visible ASCII, a job's key may have 512 bytes, and
	// a tenant may be any ordinary email address.
	ordinaryNames
	// keepNamedTimes: a deadline_in counts from each run, a named time in the past stays the run's due time, and a recurring job
	// that is scheduled again keeps its next run unless its timing has changed.
	keepNamedTimes
	// billOnce: the usage ledger counts work with earlier grants once, with the largest of their costs.
	billOnce

	ruleCount
)
