package admission

import (
	"reflect"
	"slices"
)

// recorder applies a quota history to a pool that also keeps a ledger and finished jobs.
type recorder struct {
	*State
	takes int64
}

// checkRecords checks that records change no decision, and that each grant is in the ledger once or is still live.
func (r *quotaRun) checkRecords(e Entry, results []Result) {
	e.Ops = slices.Clone(e.Ops)
	for i, op := range e.Ops {
		switch op := op.(type) {
		case ApplyPolicy:
			p := op.Policy.Pools[0]
			// A key that only the ledger reads or has read would not count as misspelt.
			p.Usage = UsagePolicy{Enabled: true, RowsPerDay: int64(len(p.Buckets)) * 2}
			if i := slices.IndexFunc(p.Buckets, func(b BucketPolicy) bool { return b.Key != "" }); i >= 0 {
				p.Usage.By = Names(p.Buckets[i].Key + ",")
			}
			p.FinishedJobs = FinishedJobsPolicy{Enabled: true, MaxCount: int64(len(p.Buckets))}
			op.Policy.Pools = []PoolPolicy{p}
			op.Force = op.Force || results[i].(*PolicyResult).Err == nil // a lower MaxCount deletes records
			e.Ops[i] = op
		case *Take:
			if !results[i].(*TakeResult).Refused && op.Parts[0].Tokens > 0 {
				r.recorder.takes++
			}
		}
	}
	e.Boundaries = shortWindows(r.recorder.State, e)
	for i, theirs := range r.recorder.Apply(e) {
		if release, ok := theirs.(*ReleaseResult); ok { // a meter that only the ledger takes is not ignored
			release.BucketIgnored = results[i].(*ReleaseResult).BucketIgnored
		}
		if gone, ok := theirs.(*UnscheduleResult); ok && gone.Err != nil { // a record tells how the job ended
			if ours := results[i].(*UnscheduleResult).Err; ours != nil {
				gone.Err.Message, gone.Err.Meta = ours.Message, ours.Meta
			}
		}
		if edit, ok := theirs.(*PolicyResult); ok {
			edit.Deleted = results[i].(*PolicyResult).Deleted
		}
		if !reflect.DeepEqual(theirs, results[i]) || !reflect.DeepEqual(r.Ended(), r.recorder.Ended()) {
			r.Fatalf("records change a result:\n%+v\n%+v", theirs, results[i])
		}
	}
	if e.Index%16 == 0 {
		r.recorder.State = restored(r, r.recorder.State)
	}
	live := r.permits.parts.Len()
	for _, p := range r.permits.live.Items() {
		if !p.row.batch && p.row.shareAsked == 0 {
			live++
		}
	}
	want(r, "grants in the ledger", usageOf(r.recorder.State, "").Grants, int64(r.granted-live)+r.recorder.takes)
}
