package convert

import (
	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func ReadGetEntry(in *admitv1.GetEntryRequest) (pool, tenant, key string, err error) {
	c := NewChecker()
	pool, tenant, key = c.name("pool", in.GetPool()), c.tenant("tenant", in.GetTenant()), c.jobKey("key", in.GetKey())
	return pool, tenant, key, c.Err()
}

// DeadListing is a validated request for a page of dead jobs.
type DeadListing struct {
	Pool   string
	Filter admission.DeadFilter
	After  admission.DeadPlace
	Size   int
}

func ReadListDead(in *admitv1.ListDeadRequest) (DeadListing, error) {
	c := NewChecker()
	l := DeadListing{
		Pool:   c.name("pool", in.GetPool()),
		Filter: c.deadFilter(in.GetFilter()),
		Size:   c.orDefault("page_size", in.GetPageSize(), MaxItems, defaultPage),
	}
	l.After = c.deadPage("page_token", in.GetPageToken(), l.Pool, l.Filter)
	return l, c.Err()
}

func ReadRedrive(in *admitv1.RedriveRequest) (*admission.Redrive, error) {
	c := NewChecker()
	op := &admission.Redrive{
		Pool:      c.name("pool", in.GetPool()),
		Filter:    c.deadFilter(in.GetFilter()),
		Limit:     c.orDefault("limit", in.GetLimit(), admission.MaxRedrive, defaultPage),
		PerSecond: c.Between("per_second", int64(in.GetPerSecond()), 0, maxPerSecond),
	}
	op.From = c.cursor(RedriveKind, "page_token", in.GetPageToken(), op.Pool, op.Filter)
	return op, c.Err()
}

func ReadPurgeDead(in *admitv1.PurgeDeadRequest) (*admission.PurgeDead, error) {
	c := NewChecker()
	op := &admission.PurgeDead{
		Pool:   c.name("pool", in.GetPool()),
		Filter: c.deadFilter(in.GetFilter()),
		Limit:  c.orDefault("limit", in.GetLimit(), admission.MaxRedrive, defaultPage),
	}
	op.From = c.cursor(PurgeKind, "page_token", in.GetPageToken(), op.Pool, op.Filter)
	return op, c.Err()
}

func (c Checker) deadFilter(in *admitv1.DeadFilter) admission.DeadFilter {
	f := admission.DeadFilter{
		Tenant:    c.optional(c.tenant, "filter.tenant", in.GetTenant()),
		Lane:      c.optional(c.name, "filter.lane", in.GetLane()),
		Group:     c.optional(c.label, "filter.group", in.GetGroup()),
		KeyPrefix: c.optional(c.jobKey, "filter.key_prefix", in.GetKeyPrefix()),

		FailureCode: c.optional(c.code, "filter.failure_code", in.GetFailureCode()),
		ExactKey:    c.exactKey("filter.exact_key", in),
	}
	switch in.GetOutcome() {
	case admitv1.Outcome_OUTCOME_UNSPECIFIED:
	case admitv1.Outcome_OUTCOME_FAILED:
		f.Outcome = admission.OutcomeFailed
	case admitv1.Outcome_OUTCOME_DEAD:
		f.Outcome = admission.OutcomeDead
	case admitv1.Outcome_OUTCOME_EXPIRED:
		f.Outcome = admission.OutcomeExpired
	case admitv1.Outcome_OUTCOME_DEADLINE_EXCEEDED:
		f.Outcome = admission.OutcomeDeadlineExceeded
	case admitv1.Outcome_OUTCOME_NEVER_GRANTABLE:
		f.Outcome = admission.OutcomeNeverGrantable
	default:
		c.Fail("filter.outcome", "is %s, must be FAILED, DEAD, EXPIRED, DEADLINE_EXCEEDED or NEVER_GRANTABLE", in.GetOutcome())
	}
	return f
}
