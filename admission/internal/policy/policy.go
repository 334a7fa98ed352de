package policy

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/packed"
)

// Policy is the configuration of all pools, with the meaning and defaults that the API documents. Zero and nil
// mean absent, except in Yield.Above and Yield.Resume.
type Policy struct {
	Pools []Pool
}

// Pool configures one scarce resource that tenants share: its slots, buckets and lanes.
type Pool struct {
	Name       string
	MaxActive  int64
	PermitTTL  time.Duration
	Buckets    []Bucket
	Lanes      []Lane
	Categories map[string]string
	Defaults   Tenant
	Overrides  []Tenant
	// RefuseUnknown refuses tenants that have neither a policy override nor a runtime override.
	RefuseUnknown bool
	Cadences      []Cadence
	Retry         Retry
	MaxPause      time.Duration
	Limits        Limits
	// LockMaxActive is how many permits may hold one lock key.
	LockMaxActive int64
	// DoneRetention is how long a finished dedupe key is remembered.
	DoneRetention time.Duration
	// DeadRetention is how long a dead letter is kept, in cluster time. One that blocks later ordered jobs never
	// expires.
	DeadRetention time.Duration
	// Shadow admits an Acquire or a Take that a limit blocks, and only reports the reason. Jobs are still limited,
	// and an Acquire is still refused while a move has paused the pool.
	Shadow bool
	// Envoy holds the rules for Envoy's descriptors. The first rule that matches a descriptor decides it, unless
	// EnvoyOptions.DescriptorLimits applies.
	Envoy        []EnvoyRule
	EnvoyOptions EnvoyOptions
	Fairness     Fairness
	Events       Events
	// MaxHold, if set, limits how long a permit may be held, however often it is renewed. With Renew.UntilReleased, the
	// holder is asked to stop instead.
	MaxHold time.Duration

	Usage        Usage
	FinishedJobs FinishedJobs
	// JobURL is the template of a job's link, or empty.
	JobURL string
	// Plans are named settings that lie between the defaults and a tenant's override. DefaultPlan may be empty.
	Plans       map[string]Tenant
	DefaultPlan string
	// StopAtDeadLetter lets an ordered dead letter keep its place, so that its successors wait.
	StopAtDeadLetter bool
	// WorkerCategories are the categories that a NextDue may ask for.
	WorkerCategories packed.Names
}

// Fairness sets what tenant weights divide (grants, cost or slot time), and whether they also apply to callers that do
// not wait.
type Fairness struct {
	Unit FairnessUnit
	// Protect extends fairness to callers that do not wait, by keeping some capacity for tenants that have used less
	// than their share.
	Protect bool
}

// FairnessUnit is how the fair queue measures a grant.
type FairnessUnit uint8

// The units.
const (
	UnitGrant FairnessUnit = iota
	UnitCost
	UnitTime
)

// EnvoyRule maps Envoy descriptors to a pool's buckets. The engine only stores it; the server matches descriptors and
// turns them into Take operations, which charge buckets without a permit.
type EnvoyRule struct {
	Name string
	// Match lists exactly the keys that the descriptor must have. Each value is a literal, `*` for any
	// value, or a prefix followed by `*`.
	Match map[string]string
	// Tenant is a template for the tenant ID, in which `{key}` is that key's value. If it is empty, only a rule
	// with a TENANT bucket has a tenant: the rule's name followed by the values that matched a `*`, separated by `/`.
	// Shared entries are left out.
	Tenant   string
	Category string
	Buckets  []string
	// Unlimited always allows the descriptor. The rule then has no buckets.
	Unlimited bool
	Shadow    bool
	// Entries replaces Match: the descriptor's entries in order.
	Entries []EnvoyEntry
	// Overdraw charges the hits_addend that Envoy sends even if the request is denied; see
	// admission.TakePart.Overdraw.
	Overdraw bool
	// Replaces names the rules that do not apply to a request that this one matches.
	Replaces []string
	// DenyWhenFull denies a new value for which limits.keys leaves no room in a KEY bucket. By default the value is
	// allowed without being counted.
	DenyWhenFull bool
	// KeepTenantNames keeps descriptor values such as ann@example.com in the tenant ID instead of hashing them. A
	// value that a tenant ID cannot contain is still hashed.
	KeepTenantNames bool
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
	// DescriptorLimits enforces a limit that Envoy sends in a descriptor; see admission.DescriptorLimitBucket.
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
	// Share sets the terms for leased tokens. Its Max is 0 if the bucket's tokens may not be leased.
	Share TokenShare
	// Meter names which of a request's Costs the bucket charges. If it is empty or not among them, the bucket
	// charges Cost. A PerPermit bucket charges 1 instead.
	Meter string
	// Categories restricts the bucket to these categories. Empty means all.
	Categories packed.Names
	// Key names the request's key that selects a bucket of ScopeKey.
	Key string
	// Calendar has a Window if the bucket resets at boundaries instead of refilling.
	Calendar Calendar
	// Sliding allows at most Capacity in any span of Period. Refill is then 0.
	Sliding bool
	// Concurrent returns tokens when their permit ends. Refill and Period are then 0.
	Concurrent bool
	// AdaptiveMin, unless 0, lets a concurrent bucket learn its limit, between this and Capacity.
	AdaptiveMin int64
	// AllTenants gives each value of a KEY bucket one bucket for all tenants, instead of one per tenant.
	AllTenants bool
}

// TokenShare configures leased tokens: how many of a bucket's tokens clients, sidecars and nodes may lease, and on what
// terms.
type TokenShare struct {
	// Max caps the tokens that all holders have leased together.
	Max int64
	// TTL is the length of a token lease. IdleReturn is how long a holder keeps leased tokens without a request for
	// them.
	TTL        time.Duration
	IdleReturn time.Duration
	// OnLoss applies when a client or sidecar has no tokens and cannot reach the cluster, except to Envoy's
	// requests. With OnLossSafe it allows Safe tokens per bucket period.
	OnLoss OnLoss
	Safe   int64
}

// OnLoss is what a client or sidecar does with requests when it has no tokens and cannot reach the cluster.
type OnLoss uint8

// The choices. Zero means OnLossClosed.
const (
	OnLossClosed OnLoss = iota + 1
	OnLossOpen
	OnLossSafe
)

// Lane is a priority class. Priority is strict, except for MinShare.
type Lane struct {
	Name             string
	LeaveSlots       int64
	LeaveTokens      map[string]int64
	TenantCycleLimit int64
	// Batch has Size 0 if the lane has no batches.
	Batch Batch
	// Yield is nil if the lane never yields, that is, never pauses its grants because higher lanes have backlog.
	Yield *Yield
	// AccountThrottling means that a 429 which pauses a POOL bucket is not the job's fault, so the job gets no delay of its own.
	AccountThrottling bool
	// Retry overrides the fields that it sets in the pool's Retry; see Pool.RetryIn.
	Retry Retry
	// MinShare, unless 0, is the percentage of whatever is scarce that the lane gets ahead of higher lanes.
	MinShare int64
}

// Batch is how many of one tenant's jobs may share a permit.
type Batch struct {
	Size int64
	// Only makes the lane grant only batches: it refuses single requests, and polls that do not ask for batches.
	Only bool
	// Linger is how long due jobs wait for a full batch.
	Linger time.Duration
	// Shared makes a batch a call for the jobs of any tenants, each with a permit of its own.
	Shared bool
}

// Yield is when a lane stops admitting work in favour of higher lanes. It starts when their depth or age
// exceeds the upper threshold, and ends when both are at or below the resume thresholds.
type Yield struct {
	// Above and Resume are depths, for which 0 is valid. An Absent Above ignores depth; an Absent Resume
	// means half of Above.
	Above  int64
	Resume int64
	// AboveAge and ResumeAge are ages of the oldest work. A zero AboveAge ignores age; a zero ResumeAge
	// means half of AboveAge.
	AboveAge  time.Duration
	ResumeAge time.Duration
}

// Tenant is a tenant's weight and limits. In an override, a nil or zero field uses the plan's value, or else the default.
type Tenant struct {
	ID              string
	Weight          int64
	PreferredActive *int64
	MaxActive       int64
	Lane            string
	// LaneMaxActive caps, by lane, the tenant's total slots in that lane and all lower ones.
	LaneMaxActive map[string]int64
	Buckets       map[string]BucketOverride
	// Plan is one of the pool's Plans. Only an override can have one.
	Plan string
}

// BucketOverride is one tenant's settings for a TENANT bucket, or its capacity in a KEY bucket.
type BucketOverride struct {
	Capacity int64
	Refill   int64
	Period   time.Duration
	Blocked  bool
}

// Retry is the attempt limit and backoff for jobs that fail.
type Retry struct {
	MaxAttempts int32
	Base        time.Duration
	Max         time.Duration
}

// Cadence is a named backoff schedule for recurring jobs. The delay is Base after a run that found something, and
// Base·Factor^n after n consecutive runs that failed or found nothing (Release.Miss), capped at Max.
type Cadence struct {
	Name   string
	Base   time.Duration
	Factor int64
	Max    time.Duration
}

// Limits bounds what a pool holds in memory. Some tables accept a tenth more; see package occupancy.
type Limits struct {
	Entries          int64
	EntriesPerTenant int64
	// Tenants bounds the tracked tenants that have no override, and NewTenantsPerSecond their arrival rate.
	Tenants             int64
	NewTenantsPerSecond int64
	// TenantRows bounds the runtime overrides.
	TenantRows       int64
	RequestIDs       int64
	EndedPermits     int64
	Waiting          int64
	WaitingPerTenant int64
	// PausedGroups bounds the paused groups of all tenants together.
	PausedGroups int64
	// DedupeKeys bounds the remembered dedupe keys.
	DedupeKeys int64
	// Shares bounds the live token leases.
	Shares int64
	// Keys bounds the key values that each KEY bucket tracks, such as those whose bucket is not full.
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
	WindowMinute
)

// Calendar is a window in an IANA time zone. An empty TimeZone means UTC.
type Calendar struct {
	Window   Window
	TimeZone string
}

// Scope is what a limit applies to.
type Scope uint8

// The scopes. A bucket cannot have ScopeLane.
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
	// Message describes what was expected.
	Message string
}

// Absent means "not set" in fields where 0 is a valid value.
const Absent = -1
