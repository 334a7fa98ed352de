package policy

import (
	"slices"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// This file converts and compares the settings of the usage ledger and of finished jobs.

func (c *converter) usage(path string, u *admitv1.UsageLedger) admission.UsagePolicy {
	if u == nil {
		return admission.UsagePolicy{}
	}
	c.timeZone(path, u.GetTimeZone())
	return admission.UsagePolicy{
		Enabled: true, Retention: duration(u.GetRetention()), TimeZone: u.GetTimeZone(),
		By: c.names(path+".by", "key", u.GetBy()), Meters: c.names(path+".meters", "meter", u.GetMeters()),
		RowsPerDay: positive(u.RowsPerDay), MetricsTenants: positive(u.MetricsTenants),
	}
}

func usageMessage(u admission.UsagePolicy) *admitv1.UsageLedger {
	if !u.Enabled {
		return nil
	}
	return &admitv1.UsageLedger{
		Retention: optionalDuration(u.Retention), TimeZone: u.TimeZone, By: slices.Collect(u.By.All()), Meters: slices.Collect(u.Meters.All()),
		RowsPerDay: optional(u.RowsPerDay), MetricsTenants: optional(u.MetricsTenants),
	}
}

// defaultFinishedJobs is the record of a pool that does not mention it. Like stop_at_dead_letter, it is switched on here and
// not by the engine, so that a stored policy keeps its meaning until it is applied again. The engine chooses the size, which
// depends on the feature level.
var defaultFinishedJobs = admission.FinishedJobsPolicy{Enabled: true}

func finishedJobs(f *admitv1.FinishedJobs) admission.FinishedJobsPolicy {
	switch {
	case f == nil:
		return defaultFinishedJobs
	case f.MaxCount != nil && f.GetMaxCount() == 0:
		return admission.FinishedJobsPolicy{}
	}
	return admission.FinishedJobsPolicy{Enabled: true, MaxCount: positive(f.MaxCount), MaxAge: duration(f.GetMaxAge())}
}

func finishedJobsMessage(f admission.FinishedJobsPolicy) *admitv1.FinishedJobs {
	switch {
	case f == defaultFinishedJobs:
		return nil
	case !f.Enabled:
		return &admitv1.FinishedJobs{MaxCount: new(int64(0))}
	}
	return &admitv1.FinishedJobs{MaxCount: optional(f.MaxCount), MaxAge: optionalDuration(f.MaxAge)}
}

func (e *effects) records() {
	switch was, is := e.was.Usage.WithDefaults(), e.is.Usage.WithDefaults(); {
	case !was.Enabled:
	case !is.Enabled:
		e.add("", "the usage ledger is turned off and deleted, which needs --force unless it is empty")
	case is.Retention < was.Retention:
		e.add("", "usage retention shrinks: older days are deleted, which needs --force if there are any")
	}
	switch was, is := e.was.FinishedJobs.WithDefaults(true), e.is.FinishedJobs.WithDefaults(true); {
	case !was.Enabled && is.Enabled:
		e.add("", "the last %d finished jobs are now recorded; to record none, set finished_jobs: {max_count: 0}", is.MaxCount)
	case !was.Enabled:
	case !is.Enabled:
		e.add("", "the record of finished jobs is turned off and deleted")
	case is.MaxCount < was.MaxCount || is.MaxAge < was.MaxAge:
		e.add("", "the record of finished jobs shrinks: older ones are dropped")
	}
}

// deletedLedgers returns an effect for each removed pool that has a ledger.
func deletedLedgers(was, is admission.Policy) (all []Effect) {
	for _, p := range was.Pools {
		if p.Usage.Enabled && !slices.ContainsFunc(is.Pools, func(q admission.PoolPolicy) bool { return q.Name == p.Name }) {
			all = append(all, Effect{Pool: p.Name, Text: "the usage ledger is deleted with the pool, which needs --force unless it is empty"})
		}
	}
	return all
}
