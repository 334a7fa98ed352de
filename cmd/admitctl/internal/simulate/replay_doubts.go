package simulate

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/cmd/admitctl/internal/recording"
	"github.com/admitd/admit/internal/input"
	"github.com/admitd/admit/internal/policy"
)

// This file finds doubts: the reasons why a replay's result may be wrong. Without these warnings, a limit that applies
// to no recorded request would look like a limit that hurts nobody.

// doubts returns the doubts that are known before the replay runs.
func (rp *Replay) doubts(pool *admission.PoolPolicy) (all []string) {
	for _, f := range rp.Traffic.Files {
		for _, doubt := range f.Doubts {
			all = append(all, f.Name+": "+doubt+".")
		}
	}
	if pool.Shadow {
		all = append(all, "The pool is in shadow mode, but the replay enforces its limits.")
	}
	if !rp.Traffic.HasDescriptors() {
		all = append(all, rp.misfits(pool)...)
	}
	if _, trimmed := rp.overridesFor(pool); trimmed != "" {
		all = append(all, fmt.Sprintf("Plans, lanes and buckets that the pool lacks are left out of the settings of tenants such as %s.", trimmed))
	}
	return append(all, rp.timeDoubts(pool)...)
}

// enoughOfAPeriod is the fraction of a bucket's period that a recording must cover to raise no doubt. It is below 1
// because an hour's log seldom spans all 60 minutes.
const enoughOfAPeriod = 0.9

// timeDoubts returns the doubts about time, such as a recording that is too short or too coarse for a limit.
func (rp *Replay) timeDoubts(pool *admission.PoolPolicy) (all []string) {
	takesSlots := rp.Traffic.HasDurations && !rp.Traffic.HasDescriptors() && rp.limitsConcurrency(pool)
	if i := slices.IndexFunc(rp.Traffic.Files, func(f recording.File) bool { return f.MayLogEnds }); takesSlots && i >= 0 {
		all = append(all, rp.Traffic.Files[i].Name+": each time is taken as a request's start, but servers such as nginx log its end; pass --time-is end or --time-is start.")
	}
	needsFractions := takesSlots
	for i := range pool.Buckets {
		b := &pool.Buckets[i]
		needsFractions = needsFractions || (b.Period > 0 && b.Period <= time.Second)
		if covered, period := rp.coverage(b); covered < enoughOfAPeriod {
			all = append(all, fmt.Sprintf("The requests cover only %s of the %s of the bucket %s, which can refuse more in a whole one.", Percent(covered), period, b.Name))
		}
		if b.OneShot {
			all = append(all, fmt.Sprintf("The one_shot bucket %s is never renewed, because billing periods are not replayed.", b.Name))
		}
	}
	coarse := slices.IndexFunc(rp.Traffic.Files, func(f recording.File) bool { return f.WholeSeconds })
	if needsFractions && coarse >= 0 {
		all = append(all, rp.Traffic.Files[coarse].Name+": times have only whole seconds, so concurrency limits and limits per second may refuse too many.")
	}
	return all
}

// coverage returns the largest part of one of a bucket's periods that the recording spans, and that period's name.
// It returns 1 for a bucket without a period or window.
func (rp *Replay) coverage(b *admission.BucketPolicy) (covered float64, period string) {
	from := rp.start()
	span := rp.untilEnd(from) + time.Second // count the last request's second in full
	var inFiles time.Duration
	for _, f := range rp.Traffic.Files {
		inFiles = min(inFiles+f.Span+time.Second, span) // the time between two files was not recorded
	}
	if b.Period > 0 {
		return float64(inFiles) / float64(b.Period), "period " + policy.Short(b.Period)
	}
	if b.Calendar.Window == 0 {
		return 1, ""
	}
	firstEnd := windowEnd(b.Calendar, from)
	inFirst, length := min(span, firstEnd.Sub(from)), windowEnd(b.Calendar, firstEnd).Sub(firstEnd)
	return float64(min(max(inFirst, span-inFirst), inFiles)) / float64(length), windowNames[b.Calendar.Window]
}

// misfits describes where traffic without descriptors does not fit the pool, such as a limit that it never uses.
func (rp *Replay) misfits(pool *admission.PoolPolicy) (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	t := rp.Traffic
	if len(pool.Envoy) > 0 {
		note("The pool's gateway rules are not applied, so a bucket that limits only some paths is charged for every request. Pass --descriptors.")
	}
	unknown := slices.IndexFunc(t.Sources, func(s recording.Source) bool { return s.Category != "" && pool.Categories[s.Category] == "" })
	if unknown >= 0 {
		note("Requests of a category that the pool lacks, such as %.64q, are replayed without one. A cluster would reject them%s.",
			t.Sources[unknown].Category, input.ValidCategories(slices.Sorted(maps.Keys(pool.Categories))))
	}
	if pool.Fairness.Unit == admission.UnitCost && !rp.hasCosts() {
		note("Tenants share the pool by cost, but every recorded request costs 1. To share tokens instead of requests, pass --column cost=COLUMN.")
	}
	for _, b := range pool.Buckets {
		if b.AdaptiveMin > 0 && t.HasDurations {
			note("The adaptive bucket %s starts low and refuses while it grows, but is shown against its capacity. To try a settled limit, remove adaptive.", b.Name)
		}
		switch {
		case b.Categories != "" && !slices.ContainsFunc(t.Sources, func(s recording.Source) bool { return b.Categories.Has(s.Category) }):
			note("The bucket %s limits no recorded request, because none has one of its categories.", b.Name)
		case b.Key != "" && !slices.Contains(t.Keys, b.Key):
			note("The bucket %s limits no recorded request, because none has keys.%s.", b.Name, b.Key)
		case b.Meter != "" && !b.PerPermit && !slices.Contains(t.Meters, b.Meter):
			note("The bucket %s is charged each request's cost, because none has costs.%s.", b.Name, b.Meter)
		}
	}
	if !t.HasDurations && rp.limitsConcurrency(pool) {
		note("Concurrency limits apply to no recorded request, because none has a duration.")
	}
	return notes
}

func (rp *Replay) limitsConcurrency(pool *admission.PoolPolicy) bool {
	capped := func(t admission.TenantPolicy) bool { return t.MaxActive > 0 || len(t.LaneMaxActive) > 0 }
	return pool.MaxActive > 0 || capped(pool.Defaults) ||
		slices.ContainsFunc(slices.Concat(slices.Collect(maps.Values(pool.Plans)), pool.Overrides, rp.Tenants), capped) ||
		slices.ContainsFunc(pool.Buckets, func(b admission.BucketPolicy) bool { return b.Concurrent })
}

func (rp *Replay) hasCosts() bool {
	for i := range rp.Traffic.Len() {
		if q := rp.Traffic.Request(i); q.Cost > 1 || q.ActualCost > 1 {
			return true
		}
	}
	return false
}
