package authz

import (
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/auth/access"
	"github.com/admitd/admit/internal/rpc/limitheaders"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	admitv1alpha1 "github.com/admitd/admit/proto/admit/v1alpha1"
)

// Redact removes from a response what is outside the caller's pool and tenant scopes. Most lists with a tenant
// filter, such as ListEntries, need no redaction, because Scopes.Check has already limited that filter.
func Redact(p *access.Permissions, resp any) {
	if p.IsAdmin() {
		return
	}
	switch r := resp.(type) {
	case *admitv1.QueueHealthResponse:
		r.Moves = slices.DeleteFunc(r.Moves, func(m *admitv1.PoolMove) bool { return !p.Pools.Allows(m.GetPool()) })
		r.Pools = slices.DeleteFunc(r.Pools, func(h *admitv1.PoolHealth) bool { return !p.Pools.Allows(h.GetPool()) })
	case *admitv1.GetPolicyResponse:
		if r.Policy != nil {
			r.Policy.Pools = slices.DeleteFunc(r.Policy.Pools, func(pool *admitv1.Pool) bool { return !p.Pools.Allows(pool.GetName()) })
		}
	case *admitv1.ApplyPolicyResponse: // another pool may be draining already
		r.Draining = slices.DeleteFunc(r.Draining, func(d *admitv1.Draining) bool { return !p.Pools.Allows(d.GetPool()) })
		r.Erased = slices.DeleteFunc(r.Erased, func(e *admitv1.ErasedUsage) bool { return !p.Pools.Allows(e.GetPool()) })
		r.Deleted = slices.DeleteFunc(r.Deleted, func(d *admitv1.DeletedData) bool { return !p.Pools.Allows(d.GetPool()) })
	case *admitv1.GetPoolResponse:
		if p.Role != access.Dispatcher || len(p.Tenants) > 0 {
			r.Secret = nil // it would let the caller use any tenant's stored responses through a proxy
		}
	case *admitv1.ListRevisionsResponse:
		for _, revision := range r.GetRevisions() {
			revision.ChangedPools = slices.DeleteFunc(revision.ChangedPools, func(name string) bool { return !p.Pools.Allows(name) })
		}
	case *admitv1.ExplainResponse:
		if permit := r.GetExplanation().GetPermit().GetPermit(); permit != nil {
			permit.Token = "" // it would let the caller release a claim that is not its own
		}
	}
	if len(p.Tenants) > 0 {
		tenantView(p.Tenants).response(resp)
	}
}

// tenantView redacts responses for a caller that may see only the listed tenants. It also
// hides pool totals, which in a pool of two tenants would reveal the other's figures.
type tenantView access.Scope

func (v tenantView) response(resp any) {
	switch r := resp.(type) {
	case *admitv1.AcquireResponse:
		if r != nil {
			v.shedding(&r.Shedding)
			hideUsage(r.GetDecision().GetShed())
			hideUsage(r.GetDecision().GetWouldShed())
			r.Limits = ownBuckets(r.Limits)
			if denial := r.GetDecision().GetShed().GetDenial(); denial != nil {
				denial.Buckets = ownBuckets(denial.Buckets)
			}
		}
	case *admitv1.BatchAcquireResponse:
		for _, item := range r.GetResults() {
			v.response(item.GetResponse())
		}
	case *admitv1.ReleaseResponse:
		if r != nil {
			v.shedding(&r.Shedding)
		}
	case *admitv1.BatchReleaseResponse:
		for _, item := range r.GetResults() {
			v.response(item.GetResponse())
		}
	case *admitv1.RenewResponse:
		if r != nil {
			v.shedding(&r.Shedding)
		}
	case *admitv1.SessionResponse:
		for _, a := range r.GetAnswers() {
			v.response(a.GetAcquire())
			v.response(a.GetRenew())
			v.response(a.GetRelease())
		}
	case *admitv1.NextDueResponse:
		v.shedding(&r.Shedding)
		r.NextDueIn = nil // it could reveal another tenant's job
	case *admitv1alpha1.LeaseShareResponse:
		v.shedding(&r.Shedding)
		hideUsage(r.GetShed())
		r.Buckets = slices.DeleteFunc(r.Buckets, func(b *admitv1alpha1.ShareBucket) bool { return b.GetScope() == admitv1.Limit_SCOPE_POOL })
	case *admitv1alpha1.LeaseRuleShareResponse:
		v.response(r.GetLease())
	case *admitv1.ReportDemandResponse:
		v.shedding(&r.Shedding)
	case *admitv1.PublishResponse:
		v.shedding(&r.Shedding)
	case *admitv1.ScheduleResponse:
		v.shedding(&r.Shedding)
	case *admitv1.GetSheddingResponse:
		v.shedding(&r.Shedding)
	case *admitv1.WatchSheddingResponse:
		v.shedding(&r.Shedding)
	case *admitv1.ExplainResponse:
		v.explanation(r.GetExplanation())
	case *admitv1.TopShedResponse:
		if all := r.GetTraffic(); all != nil {
			r.Traffic = &admitv1.PoolTraffic{Unit: all.Unit}
			for _, row := range all.Tenants {
				if own := v.traffic(row); own != nil {
					r.Traffic.Tenants = append(r.Traffic.Tenants, own)
				}
			}
		}
	}
}

// traffic returns row if its tenant is in scope, and otherwise nil. It clears MaxError, the bound on uncounted
// requests, because that depends on other tenants' traffic. Editing is safe, because responses never share rows.
func (v tenantView) traffic(row *admitv1.TenantTraffic) *admitv1.TenantTraffic {
	if row.GetTenant() == "" || !access.Scope(v).Allows(row.Tenant) {
		return nil
	}
	for _, counts := range []*admitv1.TrafficCounts{row.LastMinute, row.Last_15Minutes} {
		if counts != nil {
			counts.MaxError = 0
		}
	}
	return row
}

// shedding removes other tenants and pool totals from a Shedding, the pool status that accompanies a response. It
// replaces the message instead of editing it, because responses share it.
func (v tenantView) shedding(field **admitv1.Shedding) {
	all := *field
	if all == nil || (all.Traffic == nil && len(all.Held)+len(all.Totals) == 0 && !all.More && !slices.ContainsFunc(all.Lanes, hasBacklog)) {
		return
	}
	own := &admitv1.Shedding{
		ClusterTime: all.ClusterTime, LogIndex: all.LogIndex, PolicyRevision: all.PolicyRevision, Age: all.Age, Truncated: all.Truncated,
		Traffic: v.traffic(all.Traffic),
	}
	for _, l := range all.Lanes {
		own.Lanes = append(own.Lanes, &admitv1.LaneState{Lane: l.Lane, Yielding: l.Yielding})
	}
	for _, held := range all.Held {
		if !access.Scope(v).Allows(held.Tenant) {
			continue
		}
		own.Held = append(own.Held, held)
		if i := slices.IndexFunc(own.Totals, func(t *admitv1.HeldTotal) bool { return t.Reason == held.Reason }); i >= 0 {
			own.Totals[i].Tenants++
		} else {
			own.Totals = append(own.Totals, &admitv1.HeldTotal{Reason: held.Reason, Tenants: 1})
		}
	}
	*field = own
}

func hasBacklog(l *admitv1.LaneState) bool { return l.Depth > 0 || l.OldestAge.AsDuration() > 0 }

func (v tenantView) explanation(e *admitv1.Explanation) {
	hideUsage(e.GetShed())
	for _, consulted := range e.GetLimits() {
		if l := consulted.GetLimit(); shared(l) {
			l.Holders, l.Refundable, l.Used, consulted.Adaptive = 0, 0, 0, nil
			if consulted.GetReason() != admitv1.Reason_REASON_UNSPECIFIED {
				l.Used = l.Capacity
			}
		}
	}
	if e.GetTraffic() != nil {
		e.Traffic = v.traffic(e.Traffic)
	}
	if e.GetLine() != nil {
		e.Line = &admitv1.LinePosition{Own: e.Line.Own}
	}
	if r := e.GetReservation(); r != nil && !access.Scope(v).Allows(r.Tenant) {
		e.Reservation = &admitv1.TokenReservation{Before: r.Before, MinShare: r.MinShare}
	}
}

// hideUsage makes each blocking shared limit appear full, to hide how much other
// tenants use. It also hides when their permits expire.
func hideUsage(shed *admitv1.Shed) {
	// POOL_RATE is checked too, because a shed names no limit if the cause is share.max, the cap on leased tokens.
	if slices.ContainsFunc(shed.GetBlocking(), shared) || shed.GetReason() == admitv1.Reason_REASON_POOL_RATE {
		shed.EarliestExpiry = nil
		if shed.PollAfter != nil {
			shed.PollAfter = durationpb.New(time.Second) // the value used when no permit expires sooner
		}
	}
	for _, l := range shed.GetBlocking() {
		if shared(l) {
			l.Holders, l.Refundable, l.Used = 0, 0, l.Capacity
		}
	}
}

func shared(l *admitv1.Limit) bool { return limitheaders.Shared(l.GetScope()) }

func ownBuckets(all []*admitv1.BucketLimit) []*admitv1.BucketLimit {
	return slices.DeleteFunc(all, func(l *admitv1.BucketLimit) bool { return limitheaders.Shared(l.GetScope()) })
}
