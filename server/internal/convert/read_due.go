package convert

import (
	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func ReadSchedule(in *admitv1.ScheduleRequest) (*admission.Schedule, error) {
	c := NewChecker()
	op := &admission.Schedule{
		Pool:      c.name("pool", in.GetPool()),
		RequestID: c.text("request_id", in.GetRequestId(), maxRequestID),
	}
	if !c.Count("entries", len(in.GetEntries()), MaxItems) {
		return nil, c.Err()
	}
	op.Jobs = make([]admission.JobSpec, len(in.GetEntries()))
	for i, e := range in.GetEntries() {
		op.Jobs[i] = c.In("entries", i).entry(e)
	}
	return op, c.Err()
}

func (c Checker) entry(in *admitv1.EntrySpec) admission.JobSpec {
	e := admission.JobSpec{
		Tenant:   c.tenant("tenant", in.GetTenant()),
		Key:      c.jobKey("key", in.GetKey()),
		Category: c.text("category", in.GetCategory(), maxLabelBytes),
		Route:    c.optional(c.label, "route", in.GetRoute()),
		Group:    c.optional(c.label, "group", in.GetGroup()),
		Dedupe:   in.GetDedupe(),
		Rerun:    in.GetRerun() && in.GetRecurrence() == nil,
		NoRerun:  in.Rerun != nil && !in.GetRerun() && !in.GetDedupe() && in.GetRecurrence() == nil,
		Costs:    c.amounts("costs", in.GetCosts()),
		LockKey:  c.optional(c.label, "lock_key", in.GetLockKey()),
		Keys:     c.keys("keys", in.GetKeys()),
		MaxHold:  c.maxHold("max_hold", in.GetMaxHold()),
		Ordered:  in.GetOrdered(),
	}
	e.CatchUpLatest = c.catchUpLatest(in)
	if in.Cost != nil {
		e.Cost = c.Between("cost", in.GetCost(), 1, MaxCost)
	}
	c.deadline(in, &e)
	switch recurring := in.GetRecurrence() != nil; {
	case e.Dedupe && (e.Rerun || recurring):
		c.Fail("dedupe", "cannot be combined with rerun, every or cadence; set only one")
	case e.Ordered && recurring:
		c.Fail("ordered", "cannot be combined with every or cadence, since a recurring job never finishes; keep only lock_key")
	case e.Ordered && in.GetLockKey() == "":
		c.Fail("ordered", "requires lock_key, which names the jobs to order; set lock_key or omit ordered")
	}
	switch in.GetRecurrence().(type) {
	case *admitv1.EntrySpec_Every:
		e.Every = c.duration("every", in.GetEvery(), admission.MinEvery, admission.MaxPeriod, 0)
	case *admitv1.EntrySpec_Cadence:
		e.Cadence = c.name("cadence", in.GetCadence())
	}
	e.MaxAttempts = int32(c.orDefault("max_attempts", in.GetMaxAttempts(), maxAttempts, 0))
	if due, ok := in.GetDue().(*admitv1.EntrySpec_DueAt); ok {
		e.DueAt = c.wall("due_at", due.DueAt)
		return e
	}
	// Without due_at or due_in, the job is due now.
	e.Relative = true
	e.DueIn = c.duration("due_in", in.GetDueIn(), 0, MaxDelay, 0)
	return e
}

func (c Checker) catchUpLatest(in *admitv1.EntrySpec) bool {
	switch mode := in.GetCatchUp(); {
	case mode < admitv1.CatchUp_CATCH_UP_UNSPECIFIED || mode > admitv1.CatchUp_CATCH_UP_LATEST:
		c.Fail("catch_up", "is %d, must be a value of the CatchUp enum", int32(mode))
	case mode != admitv1.CatchUp_CATCH_UP_UNSPECIFIED && in.GetEvery() == nil:
		c.Fail("catch_up", "requires every, since only an interval has ticks to miss; set every or omit catch_up")
	}
	return in.GetCatchUp() == admitv1.CatchUp_CATCH_UP_LATEST
}

func ReadUnschedule(in *admitv1.UnscheduleRequest) (admission.Unschedule, error) {
	c := NewChecker()
	op := admission.Unschedule{
		Pool:   c.name("pool", in.GetPool()),
		Tenant: c.tenant("tenant", in.GetTenant()),
		Key:    c.jobKey("key", in.GetKey()),
	}
	return op, c.Err()
}

// Listing is a validated request for a page of jobs.
type Listing struct {
	Filter admission.ListFilter
	After  entryKey
	Size   int
}

func ReadListEntries(in *admitv1.ListEntriesRequest) (Listing, error) {
	c := NewChecker()
	l := Listing{
		Filter: admission.ListFilter{
			Pool:   c.name("pool", in.GetPool()),
			Tenant: c.optional(c.tenant, "tenant", in.GetTenant()),
			Lane:   c.optional(c.name, "lane", in.GetLane()),
			Group:  c.optional(c.label, "group", in.GetGroup()),

			KeyPrefix:   c.optional(c.jobKey, "key_prefix", in.GetKeyPrefix()),
			ExactKey:    c.exactKey("exact_key", in),
			OnlyQueued:  in.GetState() == admitv1.EntryState_ENTRY_STATE_QUEUED,
			Retrying:    in.GetRetrying(),
			FailureCode: c.optional(c.code, "failure_code", in.GetFailureCode()),
			OnlyClaimed: in.GetState() == admitv1.EntryState_ENTRY_STATE_CLAIMED,
		},
		Size: c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	if in.GetState() != admitv1.EntryState_ENTRY_STATE_UNSPECIFIED && !l.Filter.OnlyQueued && !l.Filter.OnlyClaimed {
		c.Fail("state", "is %s, must be QUEUED or CLAIMED; ListDead has the dead letters", in.GetState())
	}
	if at := in.GetDueBefore(); at != nil {
		l.Filter.DueBefore = c.wall("due_before", at)
		if at.GetSeconds() == 0 && at.GetNanos() == 0 {
			c.Fail("due_before", "is 1970-01-01T00:00:00Z, must be later; omit it to list all jobs")
		}
	}
	l.After = c.entryPage("page_token", in.GetPageToken(), l.Filter)
	return l, c.Err()
}

// keyFilter is what the filters for jobs and for dead letters have in common.
type keyFilter interface {
	GetKeyPrefix() string
	GetExactKey() bool
}

func (c Checker) exactKey(field string, in keyFilter) bool {
	if in.GetExactKey() && in.GetKeyPrefix() == "" {
		c.Fail(field, "requires key_prefix; set that to the key, or omit exact_key")
	}
	return in.GetExactKey()
}

// ReadListWorkers returns the pool, and the most workers to list.
func ReadListWorkers(in *admitv1.ListWorkersRequest) (pool string, limit int, err error) {
	c := NewChecker()
	pool, limit = c.name("pool", in.GetPool()), c.orDefault("limit", in.GetLimit(), MaxItems, defaultPage)
	return pool, limit, c.Err()
}
