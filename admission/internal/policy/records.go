package policy

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/admitd/admit/admission/internal/packed"
)

// This file has the settings of what a pool records. They set no limit on admission.

// Usage configures a pool's usage ledger. Zero limits mean the defaults.
type Usage struct {
	Enabled   bool
	Retention time.Duration
	// By are the request keys whose values get rows of their own.
	By         packed.Names
	TimeZone   string
	RowsPerDay int64
	// Meters are extra meters to record, besides the buckets' meters and the standard ones that the proxy reports.
	Meters packed.Names
	// MetricsTenants is how many tenants a node exports metrics for.
	MetricsTenants int64
}

// FinishedJobs bounds a pool's record of finished jobs. Zero limits mean the defaults.
type FinishedJobs struct {
	Enabled  bool
	MaxCount int64
	// MaxAge is in cluster time.
	MaxAge time.Duration
}

const (
	day = 24 * time.Hour

	maxRetention      = 3660 * day
	maxUsageMeters    = 16
	maxRowsPerDay     = 100_000
	maxMetricsTenants = 1000
	maxFinished       = 1_000_000
	maxJobURL         = 2000
)

// WithDefaults returns the settings in force.
func (u Usage) WithDefaults() Usage {
	u.Retention, u.TimeZone = cmp.Or(u.Retention, 400*day), cmp.Or(u.TimeZone, "UTC")
	u.RowsPerDay = cmp.Or(u.RowsPerDay, 10_000)
	return u
}

// Calendar returns the calendar of the ledger's days, which is zero if there is no ledger.
func (u Usage) Calendar() Calendar {
	if !u.Enabled {
		return Calendar{}
	}
	return Calendar{WindowDay, u.WithDefaults().TimeZone}
}

// WithDefaults returns the limits in force. packed means that records are charged by their packed size, as they are from
// feature level 11.
func (f FinishedJobs) WithDefaults(packed bool) FinishedJobs {
	if packed {
		f.MaxCount = cmp.Or(f.MaxCount, maxFinished)
	}
	return FinishedJobs{f.Enabled, cmp.Or(f.MaxCount, 100_000), cmp.Or(f.MaxAge, 7*day)}
}

// IsMoney reports whether a meter counts millionths of a currency unit.
func IsMoney(meter string) bool { return meter == "money" || meter == "money.budget" }

func (c *checker) records(at string, p *Pool) {
	u := &p.Usage
	c.duration(at+".usage.retention", u.Retention, day, maxRetention)
	c.between(at+".usage.rows_per_day", u.RowsPerDay, 1, maxRowsPerDay)
	c.between(at+".usage.metrics_tenants", u.MetricsTenants, 1, maxMetricsTenants)
	c.names(at+".usage.meters", u.Meters, maxUsageMeters)
	c.names(at+".usage.by", u.By, MaxUsageKeys)
	for _, name := range []string{"day", "month", "tenant", "category"} {
		if u.By.Has(name) {
			c.add(at+".usage.by", "only request keys; remove %q, which is always recorded", name)
		}
	}
	c.between(at+".finished_jobs.max_count", p.FinishedJobs.MaxCount, 0, maxFinished)
	c.duration(at+".finished_jobs.max_age", p.FinishedJobs.MaxAge, time.Minute, MaxPeriod)
	if p.JobURL != "" {
		c.jobURL(at+".job_url", p.JobURL)
	}
}

func (c *checker) names(field string, names packed.Names, most int) {
	c.count(field, len(slices.Collect(names.All())), most)
	for name := range names.All() {
		c.name(field, name)
	}
}

// jobURL checks a job_url template. It refuses placeholders in the host, where a tenant could use them to send an
// operator to another site.
func (c *checker) jobURL(field, template string) {
	scheme, rest, _ := strings.Cut(template, "://")
	host := rest[:strings.IndexAny(rest+"/", "/?#")]
	switch {
	case len(template) > maxJobURL:
		c.add(field, "at most %d bytes", maxJobURL)
	case scheme != "http" && scheme != "https", host == "", strings.ContainsAny(host, `{\`):
		c.add(field, "a URL with a fixed host, such as https://logs.example.com/search?q={key}")
	case strings.ContainsFunc(template, func(r rune) bool { return r <= ' ' || r > '~' }):
		c.add(field, "only printable ASCII; percent-encode the rest, such as %%20 for a space")
	case strings.ContainsAny(FillJobURL(template, "", "", ""), "{}"):
		c.add(field, "no placeholders but {pool}, {tenant} and {key}; write other braces as %%7B and %%7D")
	}
}

// FillJobURL replaces the placeholders of a job_url with values that the caller has escaped.
func FillJobURL(template, pool, tenant, key string) string {
	return strings.NewReplacer("{pool}", pool, "{tenant}", tenant, "{key}", key).Replace(template)
}
