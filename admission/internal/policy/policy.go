package policy

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/packed"
)

// Policy is the whole of what operators decide, with the meaning and the
// defaults that the API documents. Zero and nil mean absent.
type Policy struct {
	Pools []Pool
}

// Pool is one capacity domain.
type Pool struct {
	Name       string
	MaxActive  int64
	PermitTTL  time.Duration
	Buckets    []Bucket
	Lanes      []Lane
	Categories map[string]string
	Defaults   Tenant
	Overrides  []Tenant
	// RefuseUnknown refuses tenants without an override or a row of their own.
	RefuseUnknown bool
	Cadences      []Cadence
	Retry         Retry
	MaxPause      time.Duration
	Limits        Limits
	// LockMaxActive is how many permits may hold one lock key.
	LockMaxActive int64
	// DoneRetention is how long a dedupe key that is done is remembered.
	DoneRetention time.Duration
	// DeadRetention is how long a dead entry is kept, in cluster time.
	DeadRetention time.Duration
	// Shadow lets through what would be shed, and only says so.
	Shadow bool
	// Envoy are the rules for the descriptors of Envoy's requests: the first that matches
	// one decides it.
	Envoy        []EnvoyRule
	EnvoyOptions EnvoyOptions
	Fairness     Fairness
	Events       Events
}

// Fairness says what weights divide, and for whom.
type Fairness struct {
	Unit FairnessUnit
	// Protect extends fairness to callers that do not wait.
	Protect bool
}

// FairnessUnit is what a grant counts as in the fair order.
type FairnessUnit uint8

// The units.
const (
	UnitGrant FairnessUnit = iota
	UnitCost
	UnitTime
)

// EnvoyRule says what of the pool a descriptor takes. The core keeps it, and does not
// know descriptors: who asks for them makes Takes of them.
type EnvoyRule struct {
	Name string
	// Match is the keys that the descriptor has, no more and no fewer, and of each the
	// value, `*` for any, or the beginning of it and a `*`.
	Match map[string]string
	// Tenant is a tenant's id, with `{key}` for the value of that key. Empty means the
	// rule's name and, each after a `/`, the values for which there is a `*`.
	Tenant   string
	Category string
	Buckets  []string
	// Unlimited lets it pass; there are no buckets then.
	Unlimited bool
	Shadow    bool
	// Entries replaces Match: the descriptor's entries in order.
	Entries []EnvoyEntry
	// Overdraw charges a stated hit count even on a denial; see TakePart.Overdraw.
	Overdraw bool
	// Replaces names the rules that do not apply to a request that this one matches.
	Replaces []string
	// DenyWhenFull denies a new value that a KEY bucket has no room for.
	DenyWhenFull bool
}

// EnvoyDomain returns the Envoy domain that the pool serves.
func (p *Pool) EnvoyDomain() string { return cmp.Or(p.EnvoyOptions.Domain, p.Name) }

// EnvoyEntry matches one entry of a descriptor. Each `*` in Value matches any text.
type EnvoyEntry struct {
	Key, Value string
	// Shared gives all matching values the same bucket.
	Shared bool
}

// EnvoyOptions are a pool's settings for Envoy, apart from its rules.
type EnvoyOptions struct {
	// Domain is the Envoy domain; empty means the pool's name.
	Domain string
	// DescriptorLimits enforces a descriptor's own limit; see DescriptorLimitBucket.
	DescriptorLimits bool
	OmitHeaders      bool
}

// Bucket is a token bucket.
type Bucket struct {
	Name      string
	Scope     Scope
	Capacity  int64
	Refill    int64
	Period    time.Duration
	PerPermit bool
	Blocked   bool
	OneShot   bool
	// Share has no max where sidecars may hold nothing of it.
	Share TokenShare
	// Meter names the request's cost that it charges, or is empty.
	Meter string
	// Categories are those that it applies to; none means all.
	Categories packed.Names
	// Key names the request's key that selects a bucket of ScopeKey.
	Key string
	// Calendar has a window where the bucket resets at boundaries instead of refilling.
	Calendar Calendar
}

// TokenShare says how much of a bucket sidecars may hold, and on what terms.
type TokenShare struct {
	// Max is the most tokens that they hold together.
	Max int64
	// TTL is how long one may hold tokens; IdleReturn after how long without a request
	// for them it is to give them back.
	TTL        time.Duration
	IdleReturn time.Duration
	// OnLoss is what one does that holds nothing and can't reach the cluster: with
	// OnLossSafe it lets Safe tokens through in each of the bucket's periods.
	OnLoss OnLoss
	Safe   int64
}

// OnLoss is what a sidecar does with requests for which it holds nothing while it
// can't reach the cluster.
type OnLoss uint8

// What a sidecar may do. None means closed.
const (
	OnLossClosed OnLoss = iota + 1
	OnLossOpen
	OnLossSafe
)

// Lane is a strict priority class.
type Lane struct {
	Name             string
	LeaveSlots       int64
	LeaveTokens      map[string]int64
	TenantCycleLimit int64
	// Batch has no size where the lane has no batches.
	Batch Batch
	// Yield is nil where the lane never yields.
	Yield *Yield
}

// Batch says how many entries of one tenant may share a permit.
type Batch struct {
	Size int64
	// Only refuses permits for single requests and entries.
	Only bool
	// Linger is how long due entries wait for a whole batch.
	Linger time.Duration
}

// Yield says when a lane takes nothing new for the sake of those above: on
// above a mark of their depth or age, off when both are at or under the low ones.
type Yield struct {
	// Above and Resume are depths, where 0 has a meaning: Above is Absent where
	// depth does not matter, Resume for half of it.
	Above  int64
	Resume int64
	// AboveAge and ResumeAge are ages of the oldest; AboveAge is 0 where age does
	// not matter, ResumeAge for half of it.
	AboveAge  time.Duration
	ResumeAge time.Duration
}

// Tenant is a tenant's share and limits. A nil or zero field of an
// override is the default's.
type Tenant struct {
	ID              string
	Weight          int64
	PreferredActive *int64
	MaxActive       int64
	Lane            string
	// LaneMaxActive caps, from a lane down, the permits that it may hold there
	// together.
	LaneMaxActive map[string]int64
	Buckets       map[string]BucketOverride
}

// BucketOverride is one tenant's own numbers for a TENANT bucket.
type BucketOverride struct {
	Capacity int64
	Refill   int64
	Period   time.Duration
	Blocked  bool
}

// Retry says what happens to entries whose attempt fails.
type Retry struct {
	MaxAttempts int32
	Base        time.Duration
	Max         time.Duration
}

// Cadence is a named rhythm for recurring entries: base after a hit,
// base·factor^n after the n-th miss in a row, at most max.
type Cadence struct {
	Name   string
	Base   time.Duration
	Factor int64
	Max    time.Duration
}

// Limits bounds what a pool holds in memory.
type Limits struct {
	Entries          int64
	EntriesPerTenant int64
	// Tenants are those known without an override or a row of their own,
	// NewTenantsPerSecond how many of them may be new.
	Tenants             int64
	NewTenantsPerSecond int64
	// TenantRows are those that PutTenants keeps.
	TenantRows       int64
	RequestIDs       int64
	EndedPermits     int64
	Waiting          int64
	WaitingPerTenant int64
	// PausedGroups are those of all tenants together.
	PausedGroups int64
	// DedupeKeys are those remembered as done.
	DedupeKeys int64
	// Shares are those that sidecars hold at a time.
	Shares int64
	// Keys are the values of each KEY bucket that are not full.
	Keys int64
}

// Window is the length of a calendar's windows.
type Window uint8

// The windows. A week starts on Monday.
const (
	WindowHour Window = iota + 1
	WindowDay
	WindowWeek
	WindowMonth
)

// Calendar is a window in an IANA time zone; an empty one means UTC.
type Calendar struct {
	Window   Window
	TimeZone string
}

// Scope says what a limit belongs to.
type Scope uint8

// The scopes. Buckets have all but ScopeLane.
const (
	ScopePool Scope = iota + 1
	ScopeTenant
	ScopeLane
	ScopeKey
)

// Events bounds a pool's event stream. Zero limits mean the defaults.
type Events struct {
	Enabled  bool
	MaxCount int64
	// MaxAge is in cluster time.
	MaxAge time.Duration
}

// Violation is one rule that a policy breaks.
type Violation struct {
	// Field is the path in the policy, for example `pools[0].buckets[1].name`.
	Field string
	// Message says what was expected.
	Message string
}

// Absent stands for "not given" in fields where 0 has a meaning.
const Absent = -1
