package admission

import (
	"github.com/admitd/admit/admission/internal/adaptive"
	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/finished"
	"github.com/admitd/admit/admission/internal/ident"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
	"github.com/admitd/admit/admission/internal/usage"
)

// These types are defined in internal packages, which document their fields.

// The two clocks of a log entry.
type (
	// Instant is cluster time: nanoseconds since the cluster was bootstrapped. It never goes back.
	Instant = logtime.Instant
	// Wall is the leader's wall-clock time, in nanoseconds since the Unix epoch. It may step either way.
	Wall = logtime.Wall
)

// Small maps and sets, packed into a string.
type (
	// Amounts maps the names of meters or buckets to tokens.
	Amounts = packed.Amounts
	// Keys maps the names of keys to their values.
	Keys = packed.Keys
	// Names is a set of names.
	Names = packed.Names
)

// NewAmounts packs a map. Its keys must be valid names.
func NewAmounts(m map[string]int64) Amounts { return packed.NewAmounts(m) }

// NewKeys packs a map. Its keys must be valid names; its values can be any text.
func NewKeys(m map[string]string) Keys { return packed.NewKeys(m) }

// NewNames packs a list. The names must not contain commas.
func NewNames(names []string) Names { return packed.NewNames(names) }

// A policy and its parts, with the meaning and defaults that the API documents.
type (
	// Policy is the configuration of all pools.
	Policy = policy.Policy
	// PoolPolicy configures one pool: its slots, buckets, lanes and tenants.
	PoolPolicy = policy.Pool
	// BucketPolicy configures a token bucket.
	BucketPolicy = policy.Bucket
	// BucketOverride is one tenant's settings for a TENANT bucket, or its capacity in a KEY bucket.
	BucketOverride = policy.BucketOverride
	// Scope is what a limit applies to: a pool, tenant, lane or key.
	Scope = policy.Scope
	// Calendar is the window and IANA time zone at whose boundaries a bucket resets.
	Calendar = policy.Calendar
	// Window is the length of a calendar window: a minute, hour, day, week or month.
	Window = policy.Window
	// TokenShare configures leased tokens for a bucket: how many tokens may be leased, and on what terms.
	TokenShare = policy.TokenShare
	// OnLoss is what a sidecar does when it has no tokens and cannot reach the cluster.
	OnLoss = policy.OnLoss
	// LanePolicy configures a lane, which is a strict priority class.
	LanePolicy = policy.Lane
	// BatchPolicy is how many of one tenant's jobs may share a permit.
	BatchPolicy = policy.Batch
	// YieldPolicy is when a lane stops admitting work in favour of higher lanes.
	YieldPolicy = policy.Yield
	// TenantPolicy is a tenant's weight and limits.
	TenantPolicy = policy.Tenant
	// FairnessPolicy sets what tenants share by weight (see FairnessUnit), and whether the weights also apply to
	// callers that do not wait.
	FairnessPolicy = policy.Fairness
	// FairnessUnit is how the fair queue measures a grant: by count, cost or slot time.
	FairnessUnit = policy.FairnessUnit
	// RetryPolicy is the attempt limit and backoff for jobs that fail.
	RetryPolicy = policy.Retry
	// CadencePolicy is a named backoff schedule for recurring jobs.
	CadencePolicy = policy.Cadence
	// LimitsPolicy bounds what a pool holds in memory.
	LimitsPolicy = policy.Limits
	// EventsPolicy enables a pool's event stream and bounds its retention.
	EventsPolicy = policy.Events
	// EnvoyRule maps Envoy rate limit descriptors to a pool's buckets.
	EnvoyRule = policy.EnvoyRule
	// EnvoyEntry matches one entry of an Envoy descriptor.
	EnvoyEntry = policy.EnvoyEntry
	// EnvoyOptions are a pool's settings for Envoy, apart from its rules.
	EnvoyOptions = policy.EnvoyOptions
	// Violation is one rule that a policy breaks.
	Violation = policy.Violation
)

// Absent means "not set" in fields where 0 is a valid value.
const Absent = policy.Absent

// The values of a policy's enumerations.
const (
	ScopePool   = policy.ScopePool
	ScopeTenant = policy.ScopeTenant
	ScopeLane   = policy.ScopeLane
	ScopeKey    = policy.ScopeKey

	WindowMinute = policy.WindowMinute
	WindowHour   = policy.WindowHour
	WindowDay    = policy.WindowDay
	WindowWeek   = policy.WindowWeek
	WindowMonth  = policy.WindowMonth

	OnLossClosed = policy.OnLossClosed
	OnLossOpen   = policy.OnLossOpen
	OnLossSafe   = policy.OnLossSafe

	UnitGrant = policy.UnitGrant
	UnitCost  = policy.UnitCost
	UnitTime  = policy.UnitTime
)

// The ranges that the API documents.
const (
	MaxTokens           = policy.MaxTokens
	MaxSlots            = policy.MaxSlots
	MaxPeriod           = policy.MaxPeriod
	MaxPools            = policy.MaxPools
	MaxLanes            = policy.MaxLanes
	MaxWorkerCategories = policy.MaxWorkerCategories
	MaxTenantRows       = policy.MaxTenantRows // per PutTenants
	MaxWeight           = policy.MaxWeight
	MaxAttempts         = policy.MaxAttempts
	MaxItems            = policy.MaxItems
	MaxUsageKeys        = policy.MaxUsageKeys
	MinEvery            = policy.MinEvery
	MaxEnvoyRules       = policy.MaxEnvoyRules
)

// Boundary is the end of the calendar window that contains the wall time of the log entry carrying it. The
// engine has no time zone database, so the leader computes boundaries and puts them into the log.
type Boundary = limit.Boundary

// The contents of a stream.
type (
	// Event is one item of a pool's stream. It never changes, so readers may keep it.
	Event = eventlog.Event
	// EventSpec is the content of an event. ID is empty for admit's own, and Tenant for an
	// event of the whole pool.
	EventSpec = eventlog.EventSpec
	// Consumer is a named position in a stream. Its Offset is that of the last event that it has processed.
	Consumer = eventlog.Consumer
)

// IDKind is a kind of name that callers choose, with its rule at the latest feature level.
type IDKind = ident.Kind

// The kinds of names.
const (
	TenantID = ident.Tenant
	JobKeyID = ident.JobKey
	// LabelID is a lock key, dedupe key, route or group.
	LabelID = ident.Label
	// CodeID is a failure code, or another name that may contain only what every kind allows.
	CodeID = ident.Code
)

// MaxTenantBytes is the length of the longest tenant.
const MaxTenantBytes = ident.MaxTenant

// MaxPoolBuckets is the most buckets that a pool may have.
const MaxPoolBuckets = policy.MaxBuckets

// The types of adaptive limits.
type (
	// LimitCause is why an adaptive limit changed.
	LimitCause = adaptive.Cause
	// LimitChange is one such change, in an Event.
	LimitChange = eventlog.LimitChange
	// AdaptiveRow is an adaptive bucket's learned limit and related state, as stored in a snapshot.
	AdaptiveRow = adaptive.State
	// SignalRunRow counts one tenant's overload signals since its last success, in an AdaptiveRow.
	SignalRunRow = adaptive.Run
	// BlameRow is the part of an AdaptiveRow that keeps failing tenants from lowering a shared limit.
	BlameRow = adaptive.Blame
	// BreakerRow is a key's failures in an AdaptiveRow.
	BreakerRow = adaptive.Breaker
)

// The values of LimitCause.
const (
	CauseSuccess    = adaptive.Success
	CauseThrottled  = adaptive.Throttled
	CauseOverloaded = adaptive.Overloaded
	CausePolicy     = adaptive.Policy
	CauseOperator   = adaptive.Operator
)

// The types of the usage ledger.
type (
	// UsagePolicy enables a pool's ledger and bounds it.
	UsagePolicy = policy.Usage
	// UsageLedger is an immutable copy of a ledger.
	UsageLedger = usage.Snapshot
	// UsageDay is the rows of one day.
	UsageDay = usage.Day
	// UsagePeriod identifies the day that a UsageDay covers.
	UsagePeriod = usage.Period
	// UsageKey identifies a row within its day.
	UsageKey = usage.Key
	// UsageReset is the ledger's record of a budget's last reset.
	UsageReset = usage.Reset
	// UsageBudget identifies the budget of a UsageReset.
	UsageBudget = usage.Budget
	// UsageTotals are the sums of a row.
	UsageTotals = usage.Totals
	// MeterTotal is the sum of one meter.
	MeterTotal = usage.Meter
)

// UsageOther is the placeholder under which usage is aggregated once a ledger day has reached its row limit.
const UsageOther = usage.Other

// The types of the record of finished jobs.
type (
	// FinishedJobsPolicy enables a pool's record and bounds it.
	FinishedJobsPolicy = policy.FinishedJobs
	// FinishedJob is the record of one job.
	FinishedJob = finished.Job
	// FinishedOutcome is how a finished job ended.
	FinishedOutcome = finished.Outcome
	// FinishedFilter selects records.
	FinishedFilter = finished.Filter
	// FinishedHorizon says how far back a tenant's records go in one lane.
	FinishedHorizon = finished.Horizon
)
