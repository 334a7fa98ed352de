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
	op.Entries = make([]admission.EntrySpec, len(in.GetEntries()))
	for i, e := range in.GetEntries() {
		op.Entries[i] = c.In("entries", i).entry(e)
	}
	return op, c.Err()
}

func (c Checker) entry(in *admitv1.EntrySpec) admission.EntrySpec {
	e := admission.EntrySpec{
		Tenant:   c.identity("tenant", in.GetTenant()),
		Key:      c.identity("key", in.GetKey()),
		Category: c.text("category", in.GetCategory(), maxLabelBytes),
		Route:    c.optional(c.identity, "route", in.GetRoute()),
		Group:    c.optional(c.identity, "group", in.GetGroup()),
		Dedupe:   in.GetDedupe(),
		Rerun:    in.GetRerun(),
		Costs:    c.amounts("costs", in.GetCosts()),
	}
	if in.Cost != nil {
		e.Cost = c.Between("cost", in.GetCost(), 1, MaxCost)
	}
	c.deadline(in, &e)
	switch recurring := in.GetRecurrence() != nil; {
	case e.Dedupe && (e.Rerun || recurring):
		c.Fail("dedupe", "cannot be combined with rerun, every or cadence; set only one")
	case e.Rerun && recurring:
		c.Fail("rerun", "cannot be combined with every or cadence; set only one")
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
	// Unset means now, which is a delay of nothing.
	e.Relative = true
	e.DueIn = c.duration("due_in", in.GetDueIn(), 0, MaxDelay, 0)
	return e
}

func ReadUnschedule(in *admitv1.UnscheduleRequest) (admission.Unschedule, error) {
	c := NewChecker()
	op := admission.Unschedule{
		Pool:   c.name("pool", in.GetPool()),
		Tenant: c.identity("tenant", in.GetTenant()),
		Key:    c.identity("key", in.GetKey()),
	}
	return op, c.Err()
}

// Listing is a page of entries that was asked for.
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
			Tenant: c.optional(c.identity, "tenant", in.GetTenant()),
			Lane:   c.optional(c.name, "lane", in.GetLane()),
		},
		Size: c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	if at := in.GetDueBefore(); at != nil {
		l.Filter.DueBefore = c.wall("due_before", at)
		if at.GetSeconds() == 0 && at.GetNanos() == 0 {
			c.Fail("due_before", "is 1970-01-01T00:00:00Z, must be later; omit it to list all entries")
		}
	}
	l.After = c.entryPage("page_token", in.GetPageToken(), l.Filter)
	return l, c.Err()
}
