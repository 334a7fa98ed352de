package limit

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
)

// Usage is the part of a request or job that determines which buckets charge it, and how much.
type Usage struct {
	Cost     int64
	Category string
	// Costs replace Cost in the buckets with these meters. Keys select the KEY buckets.
	Costs packed.Amounts
	Keys  packed.Keys
	// Only, unless empty, names the buckets that may apply.
	Only packed.Names
	// Slotless means that the work takes no slot, and so skips concurrent buckets.
	Slotless bool
	// Role is the work's part in a shared call.
	Role Role
	// RatePercent, unless 0, is a percentage that scales the charges in POOL buckets that are rate limits; see
	// Bucket.IsRate.
	RatePercent int32
	// Prepaid is, by bucket name, what is deducted from each charge and actual cost.
	Prepaid packed.Amounts
}

// Role divides the limits between a shared call and its jobs. The call pays the per-call buckets, which are the POOL
// buckets that charge PERMIT, and each job pays the others.
type Role uint8

// The roles.
const (
	// Alone is work that is not in a shared call.
	Alone Role = iota
	// Opens is a job together with the call that it needs. It takes from all buckets, and a slot of the pool alone.
	Opens
	// OpensSeated is Opens together with a slot of the job's tenant.
	OpensSeated
	// Rides is a job without its call. It takes no slot.
	Rides
	// Call is a call without its jobs.
	Call
)

// TakesPoolSlot reports whether the work counts against the pool's max_active.
func (u *Usage) TakesPoolSlot() bool { return !u.Slotless && u.Role != Rides }

// TakesTenantSlot reports whether the work counts against its tenant's max_active.
func (u *Usage) TakesTenantSlot() bool {
	return !u.Slotless && (u.Role == Alone || u.Role == OpensSeated)
}

// excludes reports whether the usage skips a bucket that charges, or charged, per permit or not.
func (u *Usage) excludes(s *spec, perPermit bool) bool {
	if u.Role >= Rides && (u.Role == Call) != (perPermit && s.scope == policy.ScopePool) {
		return true
	}
	return (u.Only != "" && !u.Only.Has(s.name)) || (u.Slotless && s.concurrent)
}

// spec is a bucket's configuration.
type spec struct {
	name  string
	scope policy.Scope
	// index is the bucket's position among the buckets of its scope.
	index int
	// mask is empty unless the scope is POOL.
	mask  Mask
	stage Stage

	capacity int64
	// These fields select the kind of bucket. refill is 0 unless it refills, period is 0 unless it refills or slides,
	// and calendar is nil unless it has a window.
	refill     int64
	period     time.Duration
	calendar   *calendar
	sliding    bool
	concurrent bool
	oneShot    bool
	blocked    bool
	// adaptiveMin is 0 unless the bucket is adaptive.
	adaptiveMin int64

	chargeTerms
	// key names the request key that selects a KEY bucket.
	key string
	// allTenants means that all tenants share each value's row.
	allTenants bool
	// history records which grants the bucket charged. It is shared with the copies of this spec that tenant
	// overrides make.
	history *chargeHistory
	// reserved sums the refundable charges of live permits; see reserved.go. It is shared with those copies too.
	reserved *reservations

	// share is nil unless the bucket's tokens may be leased.
	share *policy.TokenShare
	// rules and layers are the Set's. keys is nil unless the scope is KEY.
	rules  *Rules
	layers collection.Tree[layer]
	keys   *keyTable
	// holders is nil unless the bucket is concurrent.
	holders *holderIndex
	// lanePauses are a POOL bucket's pauses, indexed by lane rank. They are copied on write, because snapshots share
	// them.
	lanePauses []LanePause
}

func newSpec(b *policy.Bucket) *spec {
	s := &spec{
		name: b.Name, scope: b.Scope, capacity: b.Capacity, refill: b.Refill, period: b.Period,
		blocked: b.Blocked, oneShot: b.OneShot, sliding: b.Sliding, key: b.Key, allTenants: b.AllTenants, adaptiveMin: b.AdaptiveMin,
		chargeTerms: chargeTerms{b.PerPermit, b.Meter, b.Categories}, reserved: &reservations{},
	}
	if b.Concurrent {
		s.concurrent, s.holders = true, &holderIndex{}
	}
	if b.Share.Max > 0 {
		s.share = new(b.Share)
	}
	return s
}

func specNamed(specs []*spec, name string) *spec {
	for _, s := range specs {
		if s.name == name {
			return s
		}
	}
	return nil
}

// fixed reports whether the bucket has a fixed allowance: it is one_shot, or has a calendar window.
func (s *spec) fixed() bool { return s.oneShot || s.calendar != nil }

func (s *spec) numbers() policy.BucketOverride {
	return policy.BucketOverride{Capacity: s.capacity, Refill: s.refill, Period: s.period, Blocked: s.blocked}
}

// override returns a copy of the spec with a tenant's override applied, or s itself if the override does not suit the
// bucket.
func (s *spec) override(o policy.BucketOverride) *spec {
	if !policy.OverrideFits(o, s.blocked, s.fixed() || s.concurrent) || (s.sliding && o.Refill != 0) {
		return s
	}
	own := *s
	own.blocked = o.Blocked || (s.blocked && o.Capacity == 0)
	own.capacity = cmp.Or(o.Capacity, s.capacity)
	own.refill = cmp.Or(o.Refill, s.refill)
	own.period = cmp.Or(o.Period, s.period)
	return &own
}

// chargeTerms say which requests a bucket charges, and by what.
type chargeTerms struct {
	perPermit  bool
	meter      string
	categories packed.Names
}

func (t *chargeTerms) applies(u *Usage) bool {
	return t.categories == "" || t.categories.Has(u.Category)
}

// charge returns the tokens that a usage takes.
func (t *chargeTerms) charge(u *Usage) int64 {
	switch {
	case t.perPermit:
		return 1
	case t.meter == "":
		return u.Cost
	}
	return t.metered(u)
}

func (t *chargeTerms) metered(u *Usage) int64 {
	if n, ok := u.Costs.Get(t.meter); ok {
		return n
	}
	return u.Cost
}
