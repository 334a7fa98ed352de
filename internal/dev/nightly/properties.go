package main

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
)

const (
	enginePkg    = "admission"
	referencePkg = "admission/internal/reference"
)

// pkg returns the directory of the property's test.
func (p property) pkg() string {
	if p.generator == byNaive {
		return referencePkg
	}
	return enginePkg
}

// properties are the tests, with the invariants that each holds.
var properties = []property{
	{"TestHistories", byLaws, 150, "I1 I2 I3 I4 I5 I6 I7 I8 I9 I12 I13"},
	{"TestQuotaLaws", byLaws, 50, "meters, categories, keys, windows, deadlines and fairness together"},
	{"TestAgree", byNaive, 250, "all, by a second implementation"},
	{"TestRefusalsLeaveNoTrace", byLaws, 40, "I6"},
	{"TestIdleStreamsStopTicking", byLaws, 10, "event streams need no endless ticks"},
	{"TestNothingIsStranded", byLaws, 50, "I5"},
	{"TestDecideAgreesWithApply", byLaws, 50, "I12"},
	{"TestRetryAfterComesTrue", byLaws, 50, "I12"},
	{"TestDecideTakeAgreesWithApply", byLaws, 20, "I12"},
	{"TestDecideLeaseAgreesWithApply", byLaws, 20, "I12"},
	{"TestEarliestExpiryAndPollAfter", byLaws, 20, "I12"},
	{"TestHeldRetryAfterComesTrue", byLaws, 20, "I12"},
	{"TestExplanationsAgreeWithDecisions", byLaws, 20, "I12"},
	{"TestForkOfAnyState", byLaws, 10, "I5"},
	{"TestViewsDoNotChange", byLaws, 20, "I12"},
	{"TestPollDelayIsNeverLate", byLaws, 30, "I12"},
	{"TestRestoredStatesGoOnAlike", byLaws, 40, "I13"},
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
}
