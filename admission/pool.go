package admission

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/idempotency"
	"github.com/admitd/admit/admission/internal/limit"
)

// pool is a capacity domain: everything that a decision consults lives in it.
type pool struct {
	name string
	num  uint32
	// featureLevel mirrors the state's, for rules that see only the pool.
	featureLevel FeatureLevel
	poolConfig
	lanes []*lane // by rank, highest first
	// tracks are those of all lanes.
	tracks []*track

	buckets *limit.Set
	events  eventlog.Log
	seen    *idempotency.Store[grantRecord]
	protection

	poolTenants
	poolPermits
	poolFlows
	poolWaiters
	poolEntries
}

// poolConfig is a pool's policy with its defaults, resolved for lookup.
type poolConfig struct {
	maxActive int64 // 0: no cap
	// lockMax is how many permits may hold one lock key.
	lockMax                      int64
	permitTTL, maxPause          time.Duration
	doneRetention, deadRetention time.Duration
	retry                        *RetryPolicy
	cadences                     map[string]*CadencePolicy
	limits                       LimitsPolicy
	fairness                     FairnessPolicy
	categories                   map[string]*lane
	// bucketCategories are those that any bucket names.
	bucketCategories Names
	defaults         *tenantConfig
	overrides        map[string]*tenantConfig
	overridden       []string // the keys of overrides, sorted
	// refuseUnknown refuses tenants that have no override.
	refuseUnknown bool
	// draining means that the policy no longer has the pool. It is removed once it is empty.
	draining bool
	shadow   bool
	yields   bool // some lane does
}

// poolTenants indexes a pool's tenants.
type poolTenants struct {
	tenants          collection.Map[string, *tenant]
	named            collection.Tree[*tenant] // by ID
	runtimeOverrides map[string]*overrideRow  // runtime overrides
	// unconfigured counts the tenants without an override, except spare ones.
	unconfigured int64
	// newTenants enforces limits.new_tenants_per_second.
	newTenants limit.Single
	idle       collection.Tree[idleKey] // tenants that want and hold nothing, by when to check them
	evictable  collection.Tree[idleKey] // tenants that are equal to new ones, by since when
}

// poolPermits indexes and counts a pool's permits.
type poolPermits struct {
	active int64
	// debt is by how much permits exceed the caps of their tenants.
	debt int64
	// expired counts the permits that have expired so far.
	expired  int64
	expiries collection.Tree[expiry]     // live permits by expiry on the lease clock
	shares   collection.Tree[expiry]     // those of them that are token leases
	ended    collection.Queue[*endedRow] // oldest first
	locks    collection.Map[lockName, *lock]
	jobs     collection.Map[jobName, *job]
	dones    collection.Queue[*doneRow] // oldest first
}

// poolFlows indexes a pool's flows by what will next change them.
type poolFlows struct {
	wanting collection.Tree[wantKey] // tenants with demand, in the order of their hash
	// rates are the entries and reports that wait for their tenant's tokens, and waiterRates the waiters.
	rates, waiterRates collection.Tree[wakeup]
	lingering          collection.Tree[lingerEnd] // flows whose entries wait for a whole batch
	reports            collection.Tree[reportEnd] // flows with a report, by when it ends
	// pending are the Acquires of a dispatch, by rank; empty otherwise.
	pending []pendingQueues
	// reserved means, from a dispatch to the end of its log entry, that reserver held the pool's
	// tokens when the dispatch ended.
	reserved bool
	reserver position
}

// poolWaiters indexes and counts a pool's queued Acquires.
type poolWaiters struct {
	waiting     int64
	mostWaiting peak // of any tenant
	deadlines   collection.Tree[deadline]
	// parked are the waiters that wait for a KEY bucket, by when its tokens come.
	parked         collection.Tree[deadline]
	parkedByTenant collection.Tree[waiterCost]
	// waiterCosts indexes the waiters by cost; nil unless a bucket can be exhausted. charged are
	// the tenants that endExhausted has yet to check.
	waiterCosts collection.Tree[waiterCost]
	charged     []*tenant
}

// poolEntries indexes and counts a pool's due entries.
type poolEntries struct {
	entries     int64 // dead ones included
	mostEntries peak  // of any tenant
	// costlyEntries counts those with costs, and dedupeEntries those scheduled with dedupe.
	costlyEntries, dedupeEntries int64
	categoryUse                  map[string]int64
	entryDeadlines               collection.Tree[entryDeadline] // of queued ones
	deadLetters                  collection.Tree[deadKey]       // dead letters, oldest first
	pausedGroups                 int64
	// swept counts the dead letters that were dropped for their age or number, and skipped the
	// boundaries of recurring entries that never ran.
	swept, skipped int64
}

// lane is a strict priority class of a pool. Its identity outlives policies;
// its rank need not.
type lane struct {
	pool        *pool
	name        string
	rank        int
	leaveSlots  int64
	leaveTokens []int64 // for each POOL bucket
	cycleLimit  int64   // 0: none
	batch       BatchPolicy
	paused      bool
	draining    bool // as for pools
	active      int64
	borrowed    int64 // of those
	permits     int64 // those that hold no slot included
	entries     int64 // dead ones included
	waiters     int64

	// track is the lane's own, and the first of tracks. clocks are by class.
	track
	tracks []*track
	clocks [classCount]int64
	// depth counts what could be served, and kept the slots that stay free for
	// what is reported.
	depth, kept int64
	// oldest are the demands that could be served, by since when, entitled those of them
	// that want slots to which they are entitled.
	oldest, entitled collection.Tree[flowAge]

	yield    *YieldPolicy
	yielding bool
	// pressing are the demands that lower lanes may yield to, by the start of their age.
	pressing collection.Tree[flowAge]

	slots    collection.Tree[expiry] // permits that hold a slot, by expiry
	dormant  queuesDue               // queues that are not ready, by the due time of their head
	counting queuesDue               // ready queues with entries not counted as due yet
}

func newPool(name string, num uint32, level FeatureLevel) *pool {
	return &pool{
		name: name, num: num, featureLevel: level, buckets: limit.NewSet(), seen: idempotency.New[grantRecord](),
		poolTenants: poolTenants{
			named: collection.NewTree(nameLess), runtimeOverrides: map[string]*overrideRow{},
			idle: collection.NewTree(idleKeyLess), evictable: collection.NewTree(idleKeyLess),
		},
		poolPermits: poolPermits{expiries: collection.NewTree(expiryLess), shares: collection.NewTree(expiryLess)},
		poolFlows: poolFlows{
			wanting: collection.NewTree(wantKeyLess), rates: collection.NewTree(wakeupLess), waiterRates: collection.NewTree(wakeupLess),
			lingering: collection.NewTree(lingerEndLess), reports: collection.NewTree(reportLess),
		},
		poolWaiters: poolWaiters{
			deadlines: collection.NewTree(deadlineLess), parked: collection.NewTree(deadlineLess), parkedByTenant: collection.NewTree(waiterCostLess),
		},
		poolEntries: poolEntries{
			categoryUse: map[string]int64{}, entryDeadlines: collection.NewTree(entryDeadlineLess), deadLetters: collection.NewTree(deadKeyLess),
		},
	}
}

func newLane(p *pool, name string) *lane {
	l := &lane{
		pool: p, name: name, oldest: collection.NewTree(flowAgeLess), entitled: collection.NewTree(flowAgeLess),
		slots: collection.NewTree(expiryLess), dormant: collection.NewTree(queueDueLess), counting: collection.NewTree(queueDueLess),
		pressing: collection.NewTree(flowAgeLess),
	}
	l.init(l, "")
	return l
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

// activeFrom counts the live permits of the lanes from rank down.
func (p *pool) activeFrom(rank int) int64 {
	n := int64(0)
	for _, l := range p.lanes[rank:] {
		n += l.active
	}
	return n
}

// heldCount counts demands that are held for one reason: all of them, and those with
// entries.
type heldCount struct{ all, entries int64 }

// openCount counts demands that nothing of their tenant's own holds: those that
// need a slot, those that take tokens only, and those with entries.
type openCount struct{ slot, rateOnly, entries int64 }

// slotFor says whether a slot is free for the lane's class: there is one, and it
// is not kept for what is reported of higher lanes or, where it would be
// borrowed, of this one.
func (l *lane) slotFor(k classKind) bool { return l.slotFree() && !l.reclaimed(k) }

// reclaimed says whether all free slots are kept for demand that is entitled to
// them.
func (l *lane) reclaimed(k classKind) bool {
	p := l.pool
	if p.maxActive == 0 {
		return false
	}
	kept := p.keptFor(l, k)
	return kept > 0 && p.maxActive-p.active <= kept
}

// keptFor counts the slots that are kept from the lane's class.
func (p *pool) keptFor(l *lane, k classKind) int64 {
	kept := int64(0)
	for _, above := range p.lanes[:l.rank] {
		kept += above.kept
	}
	if k == borrowing {
		kept += l.kept
	}
	return kept
}

// slotFree says whether the pool and the lanes' reserves have room for one more
// permit of l: the lanes from any rank down leave their part together.
func (l *lane) slotFree() bool {
	p := l.pool
	if p.maxActive == 0 {
		return true
	}
	if p.active >= p.maxActive {
		return false
	}
	for _, above := range p.lanes[:l.rank+1] {
		if above.leaveSlots > 0 && p.activeFrom(above.rank) >= p.maxActive-above.leaveSlots {
			return false
		}
	}
	return true
}
