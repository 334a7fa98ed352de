package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/finished"
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/slots"
	"github.com/admitd/admit/admission/internal/usage"
)

// pool is the state of one pool: its settings, lanes, buckets and tenants, and the indexes of its work.
type pool struct {
	name string
	num  uint32
	// featureLevel mirrors the state's, for rules that see only the pool.
	featureLevel FeatureLevel
	// move is a copy of the pool's phase in State.moves.
	move MovePhase
	// sealedAt is when the pool was last sealed for a move, or 0. It is copied to the new cluster with the pool, and so
	// identifies the backup that the copy came from.
	sealedAt Wall
	poolConfig
	lanes []*lane // by rank, highest first
	// order has the lanes as they are served: by rank, but those that are owed their min_share first, or twice. sharing has the lanes
	// with a min_share, by rank, or is nil. See fair_min_share.go.
	order, sharing []*lane
	// tookTokens means that a POOL rate was charged since noteScarcity. It is false between log entries.
	tookTokens bool
	// tracks has the tracks of all lanes; see the track type.
	tracks []*track
	used   usedTracks
	// grants counts all grants, and grantedAt is the time of the last. Only State.Starved reads them.
	grants    int64
	grantedAt Instant

	buckets  *limit.Set
	events   eventlog.Log
	usage    usage.Ledger
	finished finished.Log
	seen     *idempotency.Store
	// ledgerFollowsTenants means that the policy leaves usage.rows_per_day unset, so the usage ledger may exceed the
	// default to give each tenant a row.
	ledgerFollowsTenants bool
	// removedKeys and removedMeters are the names that earlier policies read and this one does not, oldest first; see limit_name.go.
	removedKeys, removedMeters []string
	// narrow caches buckets.Narrow: the POOL buckets that some work does not take from.
	narrow      limit.Mask
	busyPeriods busyPeriods
	protection
	legacy legacyPool
	// memory is the state's account, and holdings the sum of the tenants'.
	memory   *memoryAccount
	holdings holdings

	poolTenants
	poolPermits
	poolFlows
	poolWaiters
	poolJobs
}

// poolConfig is a pool's policy with its defaults, resolved for lookup.
type poolConfig struct {
	caps slots.Caps
	// lockMax is how many permits may hold one lock key.
	lockMax                      int64
	permitTTL, maxHold, maxPause time.Duration
	// maxRetryAfter is the longest retry_after that a job waits for by itself.
	maxRetryAfter                time.Duration
	doneRetention, deadRetention time.Duration
	retry                        *RetryPolicy
	cadences                     map[string]*CadencePolicy
	limits                       LimitsPolicy
	fairness                     FairnessPolicy
	categories                   map[string]*lane
	// bucketCategories are the categories that any bucket names.
	bucketCategories Names
	// workerCategories are the categories that a poll may ask for; see due_category.go.
	workerCategories Names
	configs          *tenantConfigs
	// outgoing are the earlier editions that tenants still have, and rolloutFrom is the ID at which their rollout continues.
	outgoing    []*tenantConfigs
	rolloutFrom string
	rollout     planRollout
	// refuseUnknown refuses tenants that have no override.
	refuseUnknown bool
	// draining means that the policy no longer has the pool. It is removed once it is empty.
	draining         bool
	shadow           bool
	stopAtDeadLetter bool
	yields           bool // some lane has a yield policy
}

// poolTenants indexes a pool's tenants.
type poolTenants struct {
	tenants          collection.Map[string, *tenant]
	named            collection.Tree[*tenant] // by ID
	runtimeOverrides map[string]*overrideRow  // by tenant ID
	// tenantBytes sums the tenants' flows and tenant.ownBytes, and overrideBytes the runtime overrides.
	tenantBytes, overrideBytes int64
	// planUse counts the runtime overrides that name each plan.
	planUse map[string]int64
	// periodUse counts the tenants that have a billing period, by bucket.
	periodUse map[string]int
	// deletions are the tenants that are being deleted, by ID.
	deletions []TenantDeletion
	// resumes are the resumed keys whose orders have yet to be examined.
	resumes []KeyResume
	// unconfigured counts the tenants without an override, except evictable ones.
	unconfigured int64
	// newTenants enforces limits.new_tenants_per_second.
	newTenants limit.Single
	idle       collection.Tree[idleKey] // tenants without work or permits, by when to check them
	evictable  collection.Tree[idleKey] // idle tenants whose state equals a new tenant's, oldest first
}

// poolPermits indexes and counts a pool's permits.
type poolPermits struct {
	active slots.Counts
	// debt is the number of permits above their tenant's max_active, summed over all tenants.
	debt int64
	// expired counts the permits that have expired, been revoked, or been released with StopMaxHold.
	expired    int64
	expiries   collection.Tree[expiry]   // live permits by expiry; see counters.lease
	graceEnds  collection.Tree[expiry]   // the live permits that will be overdue before they expire
	stopping   collection.Tree[expiry]   // the live permits that are cancelled or overdue, oldest first; only reads use it
	shares     collection.Tree[expiry]   // the live permits that are token leases
	calls      collection.Tree[*call]    // the shared calls, by fence
	ended      occupancy.Queue[endedRow] // in the order in which they ended; late costs are written only to permitTable.ended
	locks      collection.Map[lockName, *lock]
	dedupeKeys collection.Map[dedupeName, *dedupeKey]
	dones      collection.Tree[*doneRow] // oldest first
	// shareCounts counts the token leases by tenant, dedupeCounts the dedupe keys, and spentGrants the ended permits
	// that can still be released.
	shareCounts, dedupeCounts, spentGrants Occupancy
}

// poolFlows indexes a pool's flows by what will next change them.
type poolFlows struct {
	wanting collection.Tree[wantKey] // tenants with demand, in the order of their hash
	// requeueFrom is the hash from which requeueStep continues, or 0 if it has finished.
	requeueFrom uint32
	// wakeups schedules the next check of jobs and demand reports that are held out of the fair queue, for example
	// until their tenant has tokens. waiterWakeups does the same for waiters.
	wakeups, waiterWakeups collection.Tree[wakeup]
	lingering              collection.Tree[lingerEnd] // flows whose due jobs wait for a full batch
	reports                collection.Tree[flowTimer] // flows with a demand report, by when it ends
	leases                 collection.Tree[flowTimer] // flows with their own poll lease (see due_lease.go), by its end
	// pending holds the Acquires that are being dispatched, by lane rank. It is empty outside a dispatch.
	pending []pendingQueues
	// parkedByNeed has the waiters and job queues that are parked on a window or one_shot bucket, by how many
	// tokens they need; see fair_park.go. Job queues that wait for a KEY bucket are in keyLines instead.
	parkedByNeed collection.Lines[parkedLine, parkedKey]
	// touched lists the buckets whose parked work must be checked again. It is empty between log entries; see
	// fair_wake.go.
	touched []bucketOwner
	// values has the work that waits for all_tenants buckets. For keepers, see fair_missed.go.
	values  valueLines
	keepers collection.Tree[keeper]
}

// poolWaiters indexes and counts a pool's queued Acquires.
type poolWaiters struct {
	waiting     int64
	mostWaiting peak // the highest count of any tenant
	deadlines   collection.Tree[deadline]
	keyWaiters  collection.Tree[keyWaiter]
	// parked are the waiters that have left their queue (see parking), by when they are checked again.
	parked collection.Tree[deadline]
	// parkedByKey has the waiters that are parked on a key or a lock. Each is listed under every one of its keys, in
	// order of arrival. From Level4 on, it omits those in parkedByNeed.
	parkedByKey collection.Tree[keyWaiter]
	// capLines has the waiters that wait for a concurrent KEY bucket. They are not in parkedByKey; see acquire_line.go.
	capLines collection.Tree[keyWaiter]
	// refundWaiters are the parked waiters that wait for a refund, by bucket and need.
	refundWaiters collection.Tree[parkedKey]
	// waiterQueues is waitList.queues, for rules that see only the pool.
	waiterQueues collection.Tree[waiterQueueKey]
	// outsideQueues has the waiters that are parked or need a lock, by flow and arrival. It omits those whose
	// caller has disconnected.
	outsideQueues collection.Tree[waiterQueueKey]
	// waiterCosts indexes the waiters by cost; nil unless a bucket can be exhausted. charged are
	// the tenants that endExhausted has yet to check.
	waiterCosts collection.Tree[waiterCost]
	charged     []*tenant
	// oneShotMeters are the meters of the one_shot buckets. waiterCosts indexes each waiter by its cost in each of
	// them.
	oneShotMeters []string
}

// poolJobs indexes and counts a pool's jobs.
type poolJobs struct {
	jobs     int64 // including dead letters
	mostJobs peak  // the highest count of any tenant
	// costlyJobs counts those with a cost above 1 or costs by meter, and keyedJobs those with a lock key or keys.
	costlyJobs, keyedJobs int64
	categoryUse           map[string]int64
	store                 *jobStore                    // of all pools
	jobDeadlines          jobTree                      // of queued jobs
	oversized             collection.Tree[jobDeadline] // queued jobs that no longer fit a bucket
	deadLetters           jobTree                      // oldest first
	expiringDead          jobTree                      // the dead letters that dead_retention will drop
	pausedGroups          Occupancy
	// swept counts the dead letters that were dropped for being too old or too many. skipped counts the scheduled runs
	// of recurring jobs that were missed and not caught up on.
	swept, skipped int64
	// sweep is the progress of the pool's sweep, and sweeping has the tenants with a sweep of their own, by ID.
	sweep    SweepRow
	sweeping collection.Tree[*tenant]
	// awaitingMemory has the tenants with tenantRow.awaitsMemory, by ID.
	awaitingMemory collection.Tree[*tenant]
	// keyLines has the job queues that wait for a lock or a KEY bucket, in one waiting line for each key.
	// keyTimers schedules the first queue of each line. keyContenders has the queues for which a key is reserved
	// ahead of later work. signals has the keys whose lines must be checked again, and is empty between log
	// entries. See due_key.go.
	keyLines, keyContenders collection.Tree[keyedQueue]
	keyTimers               collection.Tree[queueTimer]
	signals                 []tenantKey
	ordered                 collection.Tree[orderedJob]
}

func newPool(name string, num uint32, level FeatureLevel, jobs *jobStore) *pool {
	return &pool{
		name: name, num: num, featureLevel: level, buckets: limit.NewSet(level.bucketRules()), seen: idempotency.New(),
		poolTenants: poolTenants{
			named: collection.NewTree(nameLess), runtimeOverrides: map[string]*overrideRow{}, planUse: map[string]int64{}, periodUse: map[string]int{},
			idle: collection.NewTree(idleKeyLess), evictable: collection.NewTree(idleKeyLess),
		},
		poolPermits: poolPermits{
			expiries: collection.NewTree(expiryLess), graceEnds: collection.NewTree(expiryLess),
			stopping: collection.NewTree(expiryLess), shares: collection.NewTree(expiryLess), calls: collection.NewTree(callLess),
			dones: collection.NewTree(doneAgeLess),
		},
		poolFlows: poolFlows{
			wanting: collection.NewTree(wantKeyLess), wakeups: collection.NewTree(wakeupLess), waiterWakeups: collection.NewTree(wakeupLess),
			lingering: collection.NewTree(lingerEndLess), reports: collection.NewTree(flowTimerLess),
			leases: collection.NewTree(flowTimerLess), values: newValueLines(), keepers: collection.NewTree(keeperLess),
			parkedByNeed: collection.NewLines(parkedKeyLess, parkedKey.line, parkedLineLess),
		},
		poolWaiters: poolWaiters{
			deadlines: collection.NewTree(deadlineLess), parked: collection.NewTree(deadlineLess), parkedByKey: collection.NewTree(keyWaiterLess),
			outsideQueues: collection.NewTree(waiterQueueKeyLess),
			keyWaiters:    collection.NewTree(keyWaiterLess), capLines: collection.NewTree(keyWaiterLess), refundWaiters: collection.NewTree(parkedKeyLess),
		},
		poolJobs: poolJobs{
			categoryUse: map[string]int64{}, store: jobs, jobDeadlines: jobs.newTree(byDeadline),
			deadLetters: jobs.newTree(byDeath), expiringDead: jobs.newTree(byDeath),
			oversized: collection.NewTree(jobDeadlineLess), ordered: collection.NewTree(orderedJobLess), sweeping: collection.NewTree(nameLess),
			awaitingMemory: collection.NewTree(nameLess),
			keyLines:       collection.NewTree(keyedQueueLess), keyContenders: collection.NewTree(keyedQueueLess), keyTimers: collection.NewTree(queueTimerLess),
		},
	}
}

// lane returns the pool's lane of that name, or nil.
func (p *pool) lane(name string) *lane {
	for _, l := range p.lanes {
		if l.name == name {
			return l
		}
	}
	return nil
}

// sharesCapacity reports whether the pool has slots or tokens that tenants compete for.
func (p *pool) sharesCapacity() bool { return p.caps.Max() > 0 || p.buckets.Len(ScopePool) > 0 }
