package admission

import "github.com/admitd/admit/admission/internal/limit"

// FeatureLevel selects the version of the rules. It is replicated state, and every
// change to a decision is gated on it, so a log always replays to the same results.
type FeatureLevel uint32

// The feature levels. CHANGELOG.md lists what each one changes.
const (
	Level1  FeatureLevel = 1
	Level2  FeatureLevel = 2
	Level3  FeatureLevel = 3
	Level4  FeatureLevel = 4
	Level5  FeatureLevel = 5
	Level6  FeatureLevel = 6
	Level7  FeatureLevel = 7
	Level8  FeatureLevel = 8
	Level9  FeatureLevel = 9
	Level10 FeatureLevel = 10
	Level11 FeatureLevel = 11
)

// LatestLevel returns the highest feature level that this version supports.
func LatestLevel() FeatureLevel { return Level11 }

// FloorLevel returns the lowest feature level at which this version serves requests: that of the previous release.
//
// A state below the floor is only replayed. Apply, Snapshot and Restore work at every level, but the reads and the
// level gates assume the floor's rules.
func FloorLevel() FeatureLevel { return LatestLevel() - 1 }

// ruleLevels is the level from which each rule applies.
var ruleLevels = [ruleCount]FeatureLevel{
	extendedIDs:            Level2,
	boundedRefunds:         Level2,
	keepFixedUsage:         Level2,
	shedExhaustedWaiters:   Level2,
	throttleAllBuckets:     Level2,
	tenantOnlyReleases:     Level2,
	rememberExpiredPermits: Level2,
	arriveAtBack:           Level2,
	evictDespiteTags:       Level2,
	pollsCountByLane:       Level2,
	oldestBreaksTies:       Level2,
	blameNewerWaiter:       Level2,
	waitersKeepCategory:    Level2,
	yieldToAdmissible:      Level2,

	setAside:             Level3,
	orderWithinTenant:    Level3,
	zeroSkipsBucket:      Level3,
	queuesFollowPolicy:   Level3,
	protectWithinClass:   Level3,
	yieldToRunnable:      Level3,
	arriveByMedian:       Level3,
	unhashedMessages:     Level3,
	feedbackFollowsGrant: Level3,
	observedAtGrant:      Level3,
	backOffWithoutPeriod: Level3,
	correctFarBoundaries: Level3,
	refundUnspent:        Level3,
	manyBuckets:          Level3,
	scheduleMeansRun:     Level3,
	deadLetterOversized:  Level3,
	tableOverflow:        Level3,
	evictRequestIDs:      Level3,
	protectSlotsByLane:   Level3,
	guardUsage:           Level3,

	cappedWorkKeepsTurns: Level3,
	eventsNameWorkers:    Level3,

	boundedSetAsides:       Level4,
	surviveClockJumps:      Level4,
	permitsKeepCategory:    Level4,
	followTimeZones:        Level4,
	waitersOutlastFailover: Level4,
	rerunKeepsOrder:        Level4,
	readyInTurns:           Level4,
	throttleKeys:           Level4,
	reportBudgets:          Level4,
	yieldWithinKeys:        Level4,
	wakeByBucket:           Level4,
	waitForRefunds:         Level4,
	boundedWork:            Level4,
	shedEverySuccessor:     Level4,

	boundedKeeping:   Level5,
	queuesByKeysRead: Level5,
	pacedExpiry:      Level5,

	ledgerKeepsTenants:     Level5,
	trackForCorrections:    Level5,
	judgeSignalShare:       Level5,
	pauseDeadKeys:          Level5,
	sendThrottledBack:      Level5,
	pauseNarrowest:         Level5,
	editOnlyChanges:        Level5,
	shortSharedBackoff:     Level5,
	delayRepeatedThrottles: Level5,
	spreadCrashRetries:     Level5,
	tenantPlans:            Level5,

	cancelledClaimsKeepOrder: Level6,
	keyCapacities:            Level6,
	boundPlanDebt:            Level6,
	meteredOneShots:          Level6,
	pauseByLane:              Level6,
	settleLate:               Level6,

	reportLocks:     Level7,
	keepRecentEnded: Level7,
	recordTakeOnce:  Level7,
	scaleAsGranted:  Level7,

	countThrottles:       Level8,
	spreadSidecarCrashes: Level8,
	refuseBeforeRegister: Level8,
	recheckAfterStepBack: Level8,

	pausedGroupsOverflow: Level9,

	rerunByDefault:     Level9,
	oneRunPerKey:       Level9,
	jobsSkipTenantRate: Level9,
	jobsFollowPolicy:   Level9,
	cancelIsFinal:      Level9,
	retriesFitJob:      Level9,
	refuseMisspeltKeys: Level9,
	goneWorkerIsLost:   Level9,
	amendKeepsCosts:    Level9,
	layerOverrides:     Level9,
	keepSecret:         Level9,
	guardData:          Level9,

	pauseGroupsInSteps:  Level9,
	pauseLanesInSteps:   Level9,
	parkBacklogsInSteps: Level9,
	sweepByTenant:       Level9,

	shrinkIdleTenants: Level10,
	dropUnreadKeys:    Level10,
	editInSteps:       Level10,

	throttleOnlyNamed:    Level10,
	locksByLane:          Level10,
	callsTakeTenantSlots: Level10,

	rememberRemovedNames:   Level10,
	refundUnreportedMeters: Level10,

	nameNextRun:           Level10,
	retryUntilOvertaken:   Level10,
	keepRecurrence:        Level10,
	jobsFollowCadence:     Level10,
	rememberCancelledDone: Level10,
	claimsStateAttempts:   Level10,
	missedKeepsLock:       Level10,
	recordDelays:          Level10,
	failuresKeepTurn:      Level10,
	refundsKeepPace:       Level10,
	creditRefundedTokens:  Level10,
	paceWhenReserved:      Level10,
	idleAfterBoundary:     Level10,

	packJobs:    Level11,
	shareCounts: Level11,
	splitBudget: Level11,
	packUsage:   Level11,
	packRecords: Level11,

	shareValues:           Level11,
	shareReserves:         Level11,
	lingerAfterShortCalls: Level11,
	watchOrderedKeys:      Level11,
	ordinaryNames:         Level11,
	billOnce:              Level11,
	keepNamedTimes:        Level11,
}

// has reports whether a rule applies at this level.
func (l FeatureLevel) has(r rule) bool { return l >= ruleLevels[r] }

// bucketRules returns the rules that package limit applies itself.
func (l FeatureLevel) bucketRules() limit.Rules {
	return limit.Rules{
		EditInPlace:          l.has(editInSteps),
		RefundPermits:        l.has(refundUnspent),
		FollowGrants:         l.has(feedbackFollowsGrant),
		BackOffWithoutPeriod: l.has(backOffWithoutPeriod),
		CorrectFarBoundaries: l.has(correctFarBoundaries),
		RememberBlocked:      l.has(guardUsage),
		PaceWhenLacked:       l.has(boundedSetAsides),
		FollowZones:          l.has(followTimeZones),
		ConcurrentTogether:   l.has(boundedKeeping),
		MarkMoney:            l.has(reportBudgets),
		KeepExcess:           l.has(trackForCorrections),
		JudgeSignalShare:     l.has(judgeSignalShare),
		PauseDeadKeys:        l.has(pauseDeadKeys),
		LeaveIdleKeys:        l.has(editOnlyChanges),
		KeyCapacities:        l.has(keyCapacities),
		ScaleAsGranted:       l.has(scaleAsGranted),
	}
}

// HashesMessages reports whether the digest that nodes compare includes Error.Message at this level.
func (l FeatureLevel) HashesMessages() bool { return !l.has(unhashedMessages) }
