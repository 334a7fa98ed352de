package main

import "strconv"

// property is a test of the core that checks a law in random histories.
type property struct {
	test string
	// generator names what makes its histories up: each has a tally of its own.
	generator string
	// share is its part of all histories, in thousandths.
	share int
	// holds are the invariants of the design that it checks.
	holds string
}

// The generators. Tests with one of their own keep no tally.
const (
	byLaws  = "laws"
	byNaive = "naive"
	byTest  = "its own"
	// byWorlds are the cases of lawsPkg, which keep no tally either.
	byWorlds = "worlds"
)

const (
	enginePkg    = "admission"
	referencePkg = "admission/internal/reference"
	lawsPkg      = "admission/internal/laws"
)

// pkg returns the directory of the property's test.
func (p property) pkg() string {
	switch p.generator {
	case byNaive:
		return referencePkg
	case byWorlds:
		return lawsPkg
	}
	return enginePkg
}

// flags returns the flags that make the property's test check this many histories, from a seed on.
func (p property) flags(histories int, seed uint64) []string {
	count, first := strconv.Itoa(histories), strconv.FormatUint(seed, 10)
	if p.generator == byWorlds {
		return []string{"-cases=" + count, "-seed=" + first}
	}
	return []string{"-rapid.nofailfile", "-rapid.checks=" + count, "-rapid.seed=" + first}
}

// properties are the tests, with the invariants that each holds.
var properties = []property{
	{"TestHistories", byLaws, 95, "I1 I2 I3 I4 I5 I6 I7 I8 I9 I12 I13"},
	{"TestQuotaLaws", byLaws, 80, "meters, categories, keys, windows, deadlines and fairness together"},
	{"TestQuotaLawsWithLongPermits", byLaws, 29, "the same, where large work waits behind long permits"},
	{"TestAgree", byNaive, 130, "accounting, by a second implementation"},
	{"TestEntryKeysInAnyHistory", byTest, 20, "I4 I13, with the locks, keys and order of due entries"},
	{"TestCorrectionInAnyHistory", byTest, 10, "due times return after a wrong clock"},
	{"TestMovesInAnyHistory", byLaws, 5, "a pool that moves arrives whole, and its old cluster grants nothing more"},
	{"TestCancelEntriesRemovesExactlyWhatMatches", byLaws, 5, "a bulk cancel removes what matches, and nothing else"},
	{"TestRunnableIsWhatAPollWouldClaim", byTest, 10, "the autoscaling gauge is true"},
	{"TestRefusalsLeaveNoTrace", byLaws, 30, "I6"},
	{"TestIdleStreamsStopTicking", byLaws, 10, "event streams need no endless ticks"},
	{"TestNothingIsStranded", byLaws, 40, "I5"},
	{"TestDecideAgreesWithApply", byLaws, 40, "I12"},
	{"TestRetryAfterComesTrue", byLaws, 40, "I12"},
	{"TestDecideTakeAgreesWithApply", byLaws, 20, "I12"},
	{"TestDecideLeaseAgreesWithApply", byLaws, 20, "I12"},
	{"TestEarliestExpiryAndPollAfter", byLaws, 20, "I12"},
	{"TestHeldRetryAfterComesTrue", byLaws, 20, "I12"},
	{"TestExplanationsAgreeWithDecisions", byLaws, 20, "I12"},
	{"TestForkOfAnyState", byLaws, 10, "I5"},
	{"TestViewsDoNotChange", byLaws, 20, "I12"},
	{"TestPollDelayIsNeverLate", byLaws, 30, "I12"},
	{"TestRestoredStatesGoOnAlike", byLaws, 30, "I13"},
	{"TestImagesAreReadBesideApply", byLaws, 10, "I13"},
	{"TestAFloodRefusesOnlyItsTenant", byTest, 10, "isolation in shared tables"},
	{"TestPollsServeByWeight", byTest, 20, "I10 I11"},
	{"TestNoSurplusWouldHaveBeenGranted", byTest, 10, "I12"},
	{"TestGridDeliversEachBoundaryOnce", byTest, 20, "I5"},
	{"TestTokensRoundTrip", byTest, 10, "I4"},
	{"TestCappedBacklogStopsNoLane", byTest, 10, "yielding"},
	{"TestIdleTenantsFreeTheirPlaces", byTest, 10, "the tenant limit"},
	{"TestOneShotUsageIsNeverForgiven", byTest, 10, "one_shot budgets"},
	{"TestOneShotWaitersCanBeServed", byTest, 10, "one_shot waiters"},
	{"TestRefundsAreExact", byTest, 10, "refunds"},
	{"TestUpdateChangesOnlyWhatItNames", byTest, 10, "partial updates"},
	{"TestWaitIsBounded", byTest, 10, "no starvation"},
	{"TestPriority", byWorlds, 10, "lanes and entitlement, under any policy"},
	{"TestNoStarvation", byWorlds, 15, "weighted shares, under any policy"},
	{"TestNoUselessWaiting", byWorlds, 15, "blocked work holds up nobody"},
	{"TestLocksAreShared", byWorlds, 5, "a lock between Acquires and due entries"},
	{"TestHungWorkFillsNoPool", byWorlds, 5, "overdue permits give up their slots"},
	{"TestAPauseSparesHigherLanes", byWorlds, 5, "a 429 pauses no higher lane"},
	{"TestIdleLimitsChangeNothing", byWorlds, 10, "limits that are never reached"},
	{"TestFeedbackBelongsToItsGrant", byWorlds, 10, "settlement, observed and THROTTLED"},
	{"TestSuccessMeansThatItWillRun", byWorlds, 10, "Schedule's statuses"},
	{"TestSlidingLimitHolds", byWorlds, 10, "at most the capacity in any span"},
	{"TestUrgentWorkBesideABacklog", byWorlds, 2, "priority and utilization with busy workers"},
	{"TestTwoLimitsThatBind", byWorlds, 2, "utilization of a narrow and a wide limit"},
	{"TestCappedJobType", byWorlds, 1, "a concurrent cap within a wider limit"},
	{"TestBusyLaneLeavesItsSlots", byWorlds, 1, "the slots that may stand idle"},
	{"TestBacklogsShareByWeight", byWorlds, 2, "shares and utilization with large backlogs"},
	{"TestIdleLimitsChangeNoWorkload", byWorlds, 2, "limits that are never reached, with busy workers"},
	{"TestIdleCapacityIsBounded", byWorlds, 1, "what waiting work keeps behind long permits"},
	{"TestAdaptiveLimitFollowsOnlyLoad", byWorlds, 1, "an adaptive limit, under errors and in quiet hours"},
	{"TestDeadKeysHoldUpNobody", byWorlds, 1, "the backoff of dead keys"},
	{"TestTrueExplanations", byWorlds, 8, "explain and shedding"},
}
