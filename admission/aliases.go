package admission

import (
	"github.com/admitd/admit/admission/internal/eventlog"
	"github.com/admitd/admit/admission/internal/ident"
	"github.com/admitd/admit/admission/internal/limit"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/packed"
	"github.com/admitd/admit/admission/internal/policy"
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
	Policy         = policy.Policy
	PoolPolicy     = policy.Pool
	BucketPolicy   = policy.Bucket
	BucketOverride = policy.BucketOverride
	Scope          = policy.Scope
	Calendar       = policy.Calendar
	Window         = policy.Window
	TokenShare     = policy.TokenShare
	OnLoss         = policy.OnLoss
	LanePolicy     = policy.Lane
	BatchPolicy    = policy.Batch
	YieldPolicy    = policy.Yield
	TenantPolicy   = policy.Tenant
	FairnessPolicy = policy.Fairness
	FairnessUnit   = policy.FairnessUnit
	RetryPolicy    = policy.Retry
	CadencePolicy  = policy.Cadence
	LimitsPolicy   = policy.Limits
	EventsPolicy   = policy.Events
	EnvoyRule      = policy.EnvoyRule
	EnvoyEntry     = policy.EnvoyEntry
	EnvoyOptions   = policy.EnvoyOptions
	// Violation is one rule that a policy breaks.
	Violation = policy.Violation
)

// Absent stands for "not given" in fields where 0 has a meaning.
const Absent = policy.Absent

// The values of a policy's enumerations.
const (
	ScopePool   = policy.ScopePool
	ScopeTenant = policy.ScopeTenant
	ScopeLane   = policy.ScopeLane
	ScopeKey    = policy.ScopeKey

	WindowHour  = policy.WindowHour
	WindowDay   = policy.WindowDay
	WindowWeek  = policy.WindowWeek
	WindowMonth = policy.WindowMonth

	OnLossClosed = policy.OnLossClosed
	OnLossOpen   = policy.OnLossOpen
	OnLossSafe   = policy.OnLossSafe

	UnitGrant = policy.UnitGrant
	UnitCost  = policy.UnitCost
	UnitTime  = policy.UnitTime
)

// The ranges that the API documents.
const (
	MaxTokens     = policy.MaxTokens
	MaxSlots      = policy.MaxSlots
	MinTTL        = policy.MinTTL
	MaxTTL        = policy.MaxTTL
	MaxPeriod     = policy.MaxPeriod
	MaxPools      = policy.MaxPools
	MaxBuckets    = policy.MaxBuckets
	MaxLanes      = policy.MaxLanes
	MaxCategories = policy.MaxCategories
	MaxOverrides  = policy.MaxOverrides
	MaxTenantRows = policy.MaxTenantRows // of one PutTenants
	MaxWeight     = policy.MaxWeight
	MaxAttempts   = policy.MaxAttempts
	MaxItems      = policy.MaxItems
	MaxCadences   = policy.MaxCadences
	MinEvery      = policy.MinEvery
	MaxEnvoyRules = policy.MaxEnvoyRules
)

// Boundary is the end of the window that contains the wall time of its log entry. The engine has
// no time zone database, so the leader puts each one into the log.
type Boundary = limit.Boundary

// The contents of a stream.
type (
	// Event is one item of a pool's stream. It never changes, so readers may keep it.
	Event = eventlog.Event
	// EventSpec is the content of an event. ID is empty for admit's own, and Tenant for an
	// event of the whole pool.
	EventSpec = eventlog.EventSpec
	// Consumer is a named position in a stream. Offset is the last one that it has processed.
	Consumer = eventlog.Consumer
)

// IDPunctuation is what an identifier may contain besides letters and digits.
const IDPunctuation = ident.Punctuation

// IDRule describes a valid identifier, for error messages.
const IDRule = ident.Rule

// ValidID reports whether s is a valid tenant, key, route or group at the latest feature level.
func ValidID(s string) bool { return ident.Valid(s) }

// IsIDRune reports whether an identifier may contain r at the latest feature level.
func IsIDRune(r rune) bool { return ident.ValidRune(r) }
