package convert

import (
	"time"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	maxDebugTime     = time.Hour
	defaultDebugTime = 5 * time.Minute

	MinWatch     = 100 * time.Millisecond
	maxWatch     = time.Minute
	defaultWatch = time.Second
	maxTop       = 100
	defaultTop   = 10
)

// sheddingRead is a validated request for the work that a pool's limits are holding back.
type sheddingRead struct {
	Pool   string
	Filter admission.HeldFilter
}

func ReadGetShedding(in *admitv1.GetSheddingRequest) (sheddingRead, error) {
	c := NewChecker()
	return sheddingRead{
		Pool: c.name("pool", in.GetPool()),
		Filter: admission.HeldFilter{
			Tenant: c.optional(c.tenant, "tenant", in.GetTenant()),
			Lane:   c.optional(c.name, "lane", in.GetLane()),
			Reason: c.reason("reason", in.GetReason()),
		},
	}, c.Err()
}

func ReadTopShed(in *admitv1.TopShedRequest) (q sheddingRead, n int, err error) {
	c := NewChecker()
	n = c.orDefault("n", in.GetN(), maxTop, defaultTop)
	q = sheddingRead{
		Pool: c.name("pool", in.GetPool()),
		Filter: admission.HeldFilter{
			Tenant: c.optional(c.tenant, "tenant", in.GetTenant()),
			Lane:   c.optional(c.name, "lane", in.GetLane()),
			Reason: c.reason("reason", in.GetReason()),
		},
	}
	return q, n, c.Err()
}

func ReadWatchShedding(in *admitv1.WatchSheddingRequest) (q admission.SheddingQuery, interval time.Duration, err error) {
	c := NewChecker()
	q = admission.SheddingQuery{Pool: c.name("pool", in.GetPool()), HeldRows: DefaultHeld, Unclaimed: true}
	q.Tenant = c.optional(c.tenant, "tenant", in.GetTenant())
	if in.HeldRows != nil {
		q.HeldRows = int(c.Between("held_rows", int64(in.GetHeldRows()), 0, MaxItems))
	}
	interval = c.duration("interval", in.GetInterval(), MinWatch, maxWatch, defaultWatch)
	return q, interval, c.Err()
}

// reason converts an API Reason, and returns ReasonNone if it is unspecified.
func (c Checker) reason(field string, v admitv1.Reason) admission.Reason {
	if v == admitv1.Reason_REASON_UNSPECIFIED {
		return admission.ReasonNone
	}
	for of, as := range Reasons { //unordered: each is another one
		if as == v {
			return of
		}
	}
	c.Fail(field, "is %d, must be a value of the Reason enum", int32(v))
	return admission.ReasonNone
}

func ReadExplain(in *admitv1.ExplainRequest) (*admission.ExplainQuery, error) {
	c := NewChecker()
	if in.GetLane() != "" && in.GetKey()+in.GetPermit() != "" {
		c.Fail("lane", "cannot be combined with key or permit; set only one")
	}
	if in.GetPermit() != "" {
		if in.GetKey() != "" {
			c.Fail("permit", "cannot be combined with key; set only one")
		}
		return &admission.ExplainQuery{Permit: c.token("permit", in.GetPermit())}, c.Err()
	}
	q := &admission.ExplainQuery{Request: admission.Acquire{
		Pool:      c.name("pool", in.GetPool()),
		Tenant:    c.tenant("tenant", in.GetTenant()),
		Category:  c.text("category", in.GetCategory(), maxLabelBytes),
		Cost:      c.cost("cost", in.Cost, true),
		Costs:     c.amounts("costs", in.GetCosts()),
		Keys:      c.keys("keys", in.GetKeys()),
		LockKey:   c.optional(c.label, "lock_key", in.GetLockKey()),
		DedupeKey: c.optional(c.label, "dedupe_key", in.GetDedupeKey()),
		RateOnly:  in.GetRateOnly(),
		RequestID: c.text("request_id", in.GetRequestId(), maxRequestID),
	}}
	q.Key, q.Lane = c.optional(c.jobKey, "key", in.GetKey()), c.optional(c.name, "lane", in.GetLane())
	return q, c.Err()
}

// ReadDebugPool returns the pool, and for how long it is to be logged.
func ReadDebugPool(in *admitv1.DebugPoolRequest) (pool string, span time.Duration, err error) {
	c := NewChecker()
	pool = c.name("pool", in.GetPool())
	return pool, c.duration("duration", in.GetDuration(), 0, maxDebugTime, defaultDebugTime), c.Err()
}
