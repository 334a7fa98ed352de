package simulate

import "time"

// This file has the parts of a Report that show which tenants a policy affects. A replay always has them, and a
// simulation has them with Workload.Charts.

// Caveat is the disclaimer that ends every replay's notes.
const Caveat = "A replay cannot know how callers would have reacted. Refused requests are not retried, and a wait delays no later request."

// ReplayReport says what was replayed, and how.
type ReplayReport struct {
	Policy string       `json:"policy" yaml:"policy"`
	Files  []string     `json:"files" yaml:"files"`
	Read   []FileReport `json:"-" yaml:"-"` // only the page shows it
	Start  time.Time    `json:"start" yaml:"start"`
	// MaxWait is empty if requests were refused at once.
	MaxWait string `json:"max_wait,omitempty" yaml:"max_wait,omitempty"`
	// Notes are the report's doubts, and then the Caveat.
	Notes      []string    `json:"notes" yaml:"notes"`
	Comparison *Comparison `json:"comparison,omitempty" yaml:"comparison,omitempty"`
}

// FileReport says how a file was read.
type FileReport struct {
	File        string
	Description []string
}

// PeakPercentiles summarizes the peak demand on a limit across tenants or key values. Each of them counts once, with
// its busiest period.
type PeakPercentiles struct {
	Limit string `json:"limit" yaml:"limit"`
	// Scope is TENANT or KEY, and Count is the number of tenants or key values.
	Scope string `json:"scope" yaml:"scope"`
	Count int    `json:"count" yaml:"count"`
	// Period and Money are as in Peak.
	Period string `json:"period" yaml:"period"`
	Money  bool   `json:"money,omitempty" yaml:"money,omitempty"`
	P50    int64  `json:"p50" yaml:"p50"`
	P90    int64  `json:"p90" yaml:"p90"`
	P99    int64  `json:"p99" yaml:"p99"`
	Max    int64  `json:"max" yaml:"max"`
}

// RefusedKey is a value of a KEY bucket, or a tenant that a gateway's rule chose, with its refusals by that bucket.
type RefusedKey struct {
	Limit   string `json:"limit" yaml:"limit"`
	Tenant  string `json:"tenant,omitempty" yaml:"tenant,omitempty"`
	Key     string `json:"key,omitempty" yaml:"key,omitempty"`
	Refused int64  `json:"refused" yaml:"refused"`
}

// Impact is what the policy did to a tenant, or to several.
type Impact struct {
	Requests int64 `json:"requests" yaml:"requests"`
	// Refused counts the requests that were refused at least once.
	Refused int64 `json:"refused" yaml:"refused"`
	// RefusedBy has the most frequent cause first.
	RefusedBy []Refusals `json:"refused_by" yaml:"refused_by"`
	WaitMax   string     `json:"wait_max" yaml:"wait_max"`
	// Peak is for the TENANT or KEY limit with the highest ratio of demand to limit. It is absent if no such
	// limit was used.
	Peak *Peak `json:"peak,omitempty" yaml:"peak,omitempty"`
}

// Refusals counts the requests whose first refusal had this limit and reason. Limit joins several limits with "+", and
// is empty if the reason involves no limit.
type Refusals struct {
	Limit  string `json:"limit,omitempty" yaml:"limit,omitempty"`
	Reason string `json:"reason" yaml:"reason"`
	N      int64  `json:"n" yaml:"n"`
}

// Peak is the most that was asked of a limit in one of its periods, including refused requests.
type Peak struct {
	Limit   string `json:"limit" yaml:"limit"`
	Asked   int64  `json:"asked" yaml:"asked"`
	Allowed int64  `json:"allowed" yaml:"allowed"`
	// Period is a text such as "per 1m", "per day", "at once" or "in total".
	Period string `json:"period" yaml:"period"`
	// Money means that the amounts are millionths of a currency unit.
	Money bool `json:"money,omitempty" yaml:"money,omitempty"`
}

// SharedLimit is a POOL bucket or the pool's max_active.
type SharedLimit struct {
	// Use is the fraction of the available tokens or slot time that was used.
	Use  float64 `json:"use" yaml:"use"`
	Peak `yaml:",inline"`
}

// Comparison says who gains and who loses against a baseline policy.
type Comparison struct {
	Baseline  string `json:"baseline" yaml:"baseline"`
	Gain      int    `json:"gain" yaml:"gain"`
	Lose      int    `json:"lose" yaml:"lose"`
	Unchanged int    `json:"unchanged" yaml:"unchanged"`
	// Losers and Gainers are the top tenants of each kind, the largest change first.
	Losers  []Change `json:"losers" yaml:"losers"`
	Gainers []Change `json:"gainers" yaml:"gainers"`
}

// Change is a tenant's result under the baseline, and under the policy.
type Change struct {
	Pool     string `json:"pool" yaml:"pool"`
	Tenant   string `json:"tenant" yaml:"tenant"`
	Requests int64  `json:"requests" yaml:"requests"`
	Before   Result `json:"before" yaml:"before"`
	After    Result `json:"after" yaml:"after"`
}

// Result is one side of a Change. Granted counts the requests that were granted at least once.
type Result struct {
	Granted int64  `json:"granted" yaml:"granted"`
	Refused int64  `json:"refused" yaml:"refused"`
	WaitP99 string `json:"wait_p99" yaml:"wait_p99"`

	waitP99 time.Duration
}

// Charts has a pool's time series. Each has one value for each Step from Start, and at most maxSteps values.
type Charts struct {
	Start time.Time
	Step  time.Duration
	// Requests and Refused count the arrivals and the first refusals in each step.
	Requests, Refused []float64
	Demand            []DemandChart
	Waits             []WaitChart
}

// DemandChart is the demand on one limit. For a TENANT or KEY limit, it is that of whoever was busiest at the time.
type DemandChart struct {
	// Scope is POOL, TENANT or KEY.
	Scope string
	Peak
	// Busiest is the tenant or key value that had the peak.
	Busiest string
	// Varies is true if tenants or key values have different limits, so that Peak.Allowed does not apply to all.
	Varies bool
	// Ratios has the highest ratio of demand to limit in each step.
	Ratios []float64
	// Holders has the tenant or key value with that ratio. It is nil for a POOL limit.
	Holders []string
}

// WaitChart has the waits of a lane's grants, in seconds, by the time of the grant.
type WaitChart struct {
	Lane      string
	Mean, Max []float64
}
