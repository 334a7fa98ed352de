package admission

// A rule is a change of behaviour that a feature level brings. Code asks for it by name, with
// FeatureLevel.has. What applies without it is in the legacy_ files, unless that is nothing.
// docs/upgrade.md describes each rule for operators.
type rule uint8

const (
	// extendedIDs: identifiers may contain Unicode letters and more punctuation.
	extendedIDs rule = iota
	// boundedRefunds: a refund leaves out what has refilled since the grant.
	boundedRefunds
	// keepFixedUsage: lowering a one_shot or window bucket forgives none of its usage.
	keepFixedUsage
	// shedExhaustedWaiters: a waiter is refused once a one_shot bucket cannot serve it.
	shedExhaustedWaiters
	// throttleAllBuckets: THROTTLED needs no bucket name, and never rejects a claim's release.
	throttleAllBuckets
	// tenantOnlyReleases: Release.TenantOnly is honoured.
	tenantOnlyReleases
	// rememberExpiredPermits: a late call for an expired permit learns its pool and tenant.
	rememberExpiredPermits
	// arriveAtBack: an arriving tenant joins the back of the fair queue.
	arriveAtBack
	// evictDespiteTags: a tag keeps no idle tenant counted against limits.tenants.
	evictDespiteTags
	// pollsCountByLane: a poll holds back the virtual time only of the lanes that it asks for.
	pollsCountByLane
	// oldestBreaksTies: a tenant's flows that are queued again after a grant enter oldest first.
	oldestBreaksTies
	// blameNewerWaiter: a waiter that is queued behind a newer one of its flow is shed for that one's reason.
	blameNewerWaiter
	// waitersKeepCategory: a waiter remembers its category.
	waitersKeepCategory
	// yieldToAdmissible: a lane yields only to backlog that its tenants' own limits would admit.
	yieldToAdmissible
	// eventStreams: event streams can be read.
	eventStreams
	ruleCount
)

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
	eventStreams:           Level2,
}

// has reports whether a rule applies at this level.
func (l FeatureLevel) has(r rule) bool { return l >= ruleLevels[r] }
