package simulate

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission"
)

var bySource = []string{"pool", "lane", "stream", "tenant"}

// checks are the kinds of expectations by name.
var checks = map[string]*check{
	"wait_p50": {unit: unitDuration, fields: bySource, measure: waitQuantile(0.5)},
	"wait_p99": {unit: unitDuration, fields: bySource, measure: waitQuantile(0.99)},
	"wait_max": {unit: unitDuration, fields: bySource, measure: waitQuantile(1)},
	"grants": {unit: unitCount, fields: bySource, measure: func(r *run, of selector) float64 {
		return r.sum(of, func(s *source) int64 { return s.grants })
	}},
	"sheds": {unit: unitCount, fields: append([]string{"reason"}, bySource...), measure: func(r *run, of selector) float64 {
		return r.sum(of, func(s *source) int64 { return s.shed(of.reason) })
	}},
	"left": {unit: unitCount, fields: bySource, measure: func(r *run, of selector) float64 {
		return r.sum(of, func(s *source) int64 { return s.jobs - s.done - s.dead })
	}},
	"given_up": {unit: unitCount, fields: bySource, measure: func(r *run, of selector) float64 {
		return r.sum(of, func(s *source) int64 { return s.dead })
	}},
	"lost": {unit: unitCount, fields: bySource, measure: func(r *run, of selector) float64 {
		return r.sum(of, func(s *source) int64 { return s.lost })
	}},
	"share":             {unit: unitPart, fields: bySource, measure: share},
	"cost_share":        {unit: unitPart, fields: bySource, measure: shareOf((*source).cost)},
	"slot_time_share":   {unit: unitPart, fields: bySource, measure: shareOf((*source).slotTime)},
	"granted":           {unit: unitPart, fields: bySource, measure: grantedPart},
	"slot_use":          {unit: unitPart, fields: []string{"pool"}, measure: slotUse},
	"backend_use":       {unit: unitPart, fields: []string{"backend", "from", "until"}, measure: backendUse},
	"backend_overloads": {unit: unitPart, fields: []string{"backend", "from", "until"}, measure: backendOverloads},
	"limit_min":         limitExtreme(slices.Min),
	"limit_max":         limitExtreme(slices.Max),
	"remaining_min":     {unit: unitCount, fields: append([]string{"bucket"}, bySource...), measure: leastRemaining},
	"grants_apart":      {unit: unitCount, fields: bySource, measure: grantsApart},
	"jain":              {unit: unitPart, fields: []string{"pool", "lane"}, measure: jain},
	"idle_slot_time":    {unit: unitDuration, fields: []string{"pool"}, measure: slotTime(func(i *idleTime) float64 { return i.slots })},
	"unasked_slot_time": {unit: unitDuration, fields: []string{"pool"}, measure: slotTime(func(i *idleTime) float64 { return i.unasked })},
	"yield_switches":    {unit: unitCount, fields: []string{"pool", "lane"}, measure: yieldSwitches},
	"bucket_use":        {unit: unitPart, fields: []string{"pool", "bucket"}, measure: bucketUse},
	"recovery_max": {unit: unitDuration, measure: func(r *run, _ selector) float64 {
		if len(r.counts.recovered) == 0 {
			return math.NaN()
		}
		return float64(slices.Max(r.counts.recovered))
	}},
	"hindered_by": {unit: unitCount, fields: []string{"streams"}, measure: hindrance},

	"fair_bound":     {prepare: watchFairness, law: fairBound},
	"entitled_first": {prepare: watchPromises, law: entitledFirst},
	"reclaim_bound":  {prepare: watchPromises, law: reclaimBound},
	"bucket_bound":   {law: bucketBound},
}

func waitQuantile(q float64) func(*run, selector) float64 {
	return func(r *run, of selector) float64 {
		waits := r.waits(of)
		if len(waits) == 0 {
			return math.NaN()
		}
		return float64(waits.quantile(q))
	}
}

// shed returns the source's number of sheds for a reason, or for all reasons with ReasonNone.
func (s *source) shed(reason admission.Reason) int64 {
	n := int64(0)
	for why, count := range s.sheds {
		if reason == admission.ReasonNone || why == reason {
			n += count
		}
	}
	return n
}

// share returns the selected sources' fraction of all grants in the selected pool, or else in all pools.
func share(r *run, of selector) float64 {
	granted := func(s *source) int64 { return s.grants }
	return r.sum(of, granted) / r.sum(selector{pool: of.pool}, granted) // NaN if there were no grants
}

// grantsApart returns the largest difference between the grant counts of two selected tenants.
func grantsApart(r *run, of selector) float64 {
	got := map[*tenant]int64{}
	for _, s := range r.picked(of) {
		got[s.want.tenant] += s.grants
	}
	if len(got) < 2 {
		return math.NaN()
	}
	least, most := int64(math.MaxInt64), int64(0)
	for _, n := range got {
		least, most = min(least, n), max(most, n)
	}
	return float64(most - least)
}

// Jain's index counts a tenant only if its fair share was at least minJainGrants grants, since
// fewer are too coarse to divide, and if it competed for at least the fraction minJainContention of
// all contested grants.
const (
	minJainGrants     = 10
	minJainContention = 0.9
)

// jain returns Jain's index of the ratio of service received to fair share, over the tenants that competed for
// most of the run; see minJainContention. It is 1 if all ratios are equal.
func jain(r *run, of selector) float64 {
	n, sum, squares := 0.0, 0.0, 0.0
	for _, l := range r.ledgers {
		for _, t := range l.list {
			for _, w := range t.wants {
				if w == nil || (of.pool != "" && of.pool != l.name) || (of.lane != "" && of.lane != w.lane.name) {
					continue
				}
				due, grants := w.duePart()
				all := w.lane.contests[0].grants + w.lane.contests[1].grants
				mean := (w.lane.contests[0].amount + w.lane.contests[1].amount) / float64(all)
				if due >= minJainGrants*mean && float64(grants) >= minJainContention*float64(all) {
					x := w.service.got / due
					n, sum, squares = n+1, sum+x, squares+x*x
				}
			}
		}
	}
	return sum * sum / (n * squares) // NaN if no tenant qualified
}

// duePart returns the tenantLane's fair share so far, and the number of grants that it competed for.
func (w *tenantLane) duePart() (due float64, grants int64) {
	due, grants = w.service.due, w.service.grants
	if w.in != nil {
		due += float64(w.tenant.weight) * (w.in.perWeight - w.service.since)
		grants += w.in.grants - w.service.entered
	}
	return due, grants
}

func slotTime(of func(*idleTime) float64) func(*run, selector) float64 {
	return func(r *run, s selector) float64 {
		sum := 0.0
		for _, l := range r.ledgers {
			if s.pool == "" || s.pool == l.name {
				sum += of(&l.idle)
			}
		}
		return sum * 1e9
	}
}

func yieldSwitches(r *run, of selector) float64 {
	n := int64(0)
	for _, l := range r.ledgers {
		for _, ln := range l.lanes {
			if (of.pool == "" || of.pool == l.name) && (of.lane == "" || of.lane == ln.name) {
				n += ln.switches
			}
		}
	}
	return float64(n)
}

// bucketUse returns the tokens taken from a bucket, as a fraction of its initial capacity plus all
// refills. For a concurrent bucket, it is the mean fraction of the capacity that was held.
func bucketUse(r *run, of selector) float64 {
	taken, could := 0.0, 0.0
	for _, l := range r.ledgers {
		for i, b := range l.policy.Buckets {
			if b.Name == of.bucket && (of.pool == "" || of.pool == l.name) {
				switch {
				case b.Concurrent:
					taken, could = taken+l.meanHeld(i), could+float64(b.Capacity)
					continue
				case b.Sliding:
					could += float64(b.Capacity) * float64(1+int64(r.now)/int64(b.Period))
				case b.Period > 0:
					could += float64(b.Capacity) + float64(b.Refill)*float64(r.now)/float64(b.Period)
				case b.Calendar.Window != 0:
					could += float64(b.Capacity) * float64(r.windowsSoFar(b.Calendar))
				default:
					continue
				}
				taken += float64(l.taken[i])
			}
		}
	}
	return taken / could // NaN if no bucket matched, or for a one_shot bucket
}

// hindrance reruns the workload without the selected streams, and returns the largest gain in
// grants of any tenant in the others.
func hindrance(r *run, of selector) float64 {
	without := r.w.without(of.streams)
	free := newRun(without)
	if err := free.play(); err != nil {
		return math.NaN()
	}
	most := math.NaN()
	for _, s := range free.sources {
		for _, mine := range r.sources {
			if mine.stream.Name == s.stream.Name && mine.want.tenant.id == s.want.tenant.id {
				most = max(float64(s.grants-mine.grants), orLeast(most))
			}
		}
	}
	return most
}

func orLeast(x float64) float64 {
	if math.IsNaN(x) {
		return math.Inf(-1)
	}
	return x
}
