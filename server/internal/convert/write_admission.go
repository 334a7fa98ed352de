package convert

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

// Given converts a duration, and returns nil for admission.Absent.
func Given(d time.Duration) *durationpb.Duration {
	if d == admission.Absent {
		return nil
	}
	return durationpb.New(d)
}

func writeWall(w admission.Wall) *timestamppb.Timestamp {
	return timestamppb.New(time.Unix(0, int64(w)))
}

// optionalWall converts a time, and returns nil for 0.
func optionalWall(w admission.Wall) *timestamppb.Timestamp {
	if w == 0 {
		return nil
	}
	return writeWall(w)
}

func WritePlace(p raftstore.Place) *admitv1.LogPosition {
	out := &admitv1.LogPosition{Index: p.Index, WaitEnd: p.WaitEnd}
	if p.Position != raftstore.OffLog {
		out.Position = proto.Uint32(uint32(p.Position))
	}
	return out
}

func WriteAcquire(a raftstore.Answer, r *admission.AcquireResult) *admitv1.AcquireResponse {
	out := &admitv1.AcquireResponse{
		Decision: writeDecision(r.Decision, a.DryRun), Shedding: ShowShedding(a.Shedding), Decided: WritePlace(a.Place),
		Source: admitv1.DecisionSource_DECISION_SOURCE_CLUSTER,
	}
	setWaited(out.GetDecision().GetPermit(), a.Elapsed)
	if a.Queued {
		out.GetDecision().GetShed().Queued = true
	}
	if a.Explained {
		out.GetDecision().GetShed().Denial = writeDenial(r.Decision.Shed, a.Limits)
	} else {
		out.Limits = writeBucketLimits(a.Limits)
	}
	return out
}

// setWaited sets Waited on a live permit, so that its holder can work out when
// ExpiresIn began to count.
func setWaited(p *admitv1.Permit, waited time.Duration) {
	if p.GetState() == admitv1.PermitState_PERMIT_STATE_LIVE && waited > 0 {
		p.Waited = durationpb.New(waited)
	}
}

func writeDecision(d admission.Decision, dryRun bool) *admitv1.Decision {
	out := &admitv1.Decision{Replayed: d.Replayed, Borrowed: d.Borrowed}
	if d.WouldShed != nil {
		out.WouldShed = writeShed(d.WouldShed)
	}
	switch {
	case d.Shed != nil:
		out.Outcome = &admitv1.Decision_Shed{Shed: writeShed(d.Shed)}
	case dryRun:
		out.Outcome = &admitv1.Decision_WouldGrant{WouldGrant: &admitv1.WouldGrant{Lane: d.Permit.Lane}}
	default:
		out.Outcome = &admitv1.Decision_Permit{Permit: writePermit(d.Permit)}
	}
	return out
}

func writePermit(p admission.Permit) *admitv1.Permit {
	out := &admitv1.Permit{
		Fence:     p.Fence,
		ExpiresIn: durationpb.New(p.ExpiresIn),
		Pool:      p.Pool,
		Tenant:    p.Tenant,
		Lane:      p.Lane,
		State:     permitStates[p.State],
		AtMaxHold: p.AtMaxHold,
		HasLock:   p.HasLock,
	}
	if p.State != admission.PermitSpent || p.Token != (admission.Token{}) {
		out.Token = p.Token.String()
	}
	return out
}

var permitStates = map[admission.PermitState]admitv1.PermitState{
	admission.PermitLive:      admitv1.PermitState_PERMIT_STATE_LIVE,
	admission.PermitReleased:  admitv1.PermitState_PERMIT_STATE_RELEASED,
	admission.PermitLost:      admitv1.PermitState_PERMIT_STATE_LOST,
	admission.PermitCancelled: admitv1.PermitState_PERMIT_STATE_CANCELLED,
	admission.PermitSpent:     admitv1.PermitState_PERMIT_STATE_SPENT,
}

func writeShed(s *admission.Shed) *admitv1.Shed {
	out := &admitv1.Shed{
		Reason:         Reasons[s.Reason],
		RetryAfter:     Given(s.RetryAfter),
		PollAfter:      Given(s.PollAfter),
		EarliestExpiry: Given(s.EarliestExpiry),
		Lane:           s.Lane,
	}
	if s.MaxGrantable != admission.Absent {
		out.MaxGrantable = &s.MaxGrantable
	}
	for _, l := range s.Blocking {
		out.Blocking = append(out.Blocking, writeLimit(l))
	}
	return out
}

func writeLimit(l admission.Limit) *admitv1.Limit {
	return &admitv1.Limit{
		Name:       l.Name,
		Scope:      writeScope(l.Scope, l.AllTenants),
		Capacity:   l.Capacity,
		Used:       l.Used,
		Asked:      l.Asked,
		Reserve:    l.Reserve,
		RetryAfter: Given(l.RetryAfter),
		Holders:    l.Holders,
		Refundable: l.Refundable,
		Money:      l.Money,
	}
}

func writeScope(scope admission.Scope, allTenants bool) admitv1.Limit_Scope {
	if allTenants {
		return admitv1.Limit_SCOPE_KEY_ALL_TENANTS
	}
	return scopes[scope]
}

var scopes = map[admission.Scope]admitv1.Limit_Scope{
	admission.ScopePool:   admitv1.Limit_SCOPE_POOL,
	admission.ScopeTenant: admitv1.Limit_SCOPE_TENANT,
	admission.ScopeLane:   admitv1.Limit_SCOPE_LANE,
	admission.ScopeKey:    admitv1.Limit_SCOPE_KEY,
}

func WriteRenew(a raftstore.Answer, r *admission.RenewResult) *admitv1.RenewResponse {
	out := &admitv1.RenewResponse{Shedding: ShowShedding(a.Shedding), Decided: WritePlace(a.Place)}
	for _, n := range r.Renewals {
		row := &admitv1.RenewResult{Result: LeaseResults[n.Result], AtMaxHold: n.AtMaxHold, LossReason: lossReasons[n.Loss], StopReason: stopReasons[n.Stop]}
		if n.HasMaxHold {
			row.HoldLeft = durationpb.New(n.HoldLeft)
		}
		if n.Result == admission.LeaseRenewed {
			row.ExpiresIn = durationpb.New(n.ExpiresIn)
		}
		out.Results = append(out.Results, row)
	}
	return out
}

func WriteRelease(a raftstore.Answer, r *admission.ReleaseResult) *admitv1.ReleaseResponse {
	return &admitv1.ReleaseResponse{
		Result: LeaseResults[r.Result], Shedding: ShowShedding(a.Shedding), Decided: WritePlace(a.Place),
		BucketIgnored: r.BucketIgnored, LossReason: lossReasons[r.Loss], SettledLate: r.SettledLate,
	}
}

var stopReasons = []admitv1.StopReason{
	admission.StopCancelled:   admitv1.StopReason_STOP_REASON_CANCELLED,
	admission.StopMaxHold:     admitv1.StopReason_STOP_REASON_MAX_HOLD,
	admission.StopShutdown:    admitv1.StopReason_STOP_REASON_SHUTDOWN,
	admission.StopUnconfirmed: admitv1.StopReason_STOP_REASON_UNCONFIRMED,
}

var lossReasons = map[admission.LossReason]admitv1.LossReason{
	admission.LossMaxHold: admitv1.LossReason_LOSS_REASON_MAX_HOLD,
	admission.LossRevoked: admitv1.LossReason_LOSS_REASON_REVOKED,
}

var LeaseResults = map[admission.LeaseResult]admitv1.LeaseResult{
	admission.LeaseRenewed:         admitv1.LeaseResult_LEASE_RESULT_RENEWED,
	admission.LeaseReleased:        admitv1.LeaseResult_LEASE_RESULT_RELEASED,
	admission.LeaseAlreadyReleased: admitv1.LeaseResult_LEASE_RESULT_ALREADY_RELEASED,
	admission.LeaseLost:            admitv1.LeaseResult_LEASE_RESULT_LEASE_LOST,
	admission.LeaseCancelled:       admitv1.LeaseResult_LEASE_RESULT_CANCELLED,
}

func WriteNextDue(a raftstore.Answer, r *admission.NextDueResult) *admitv1.NextDueResponse {
	return &admitv1.NextDueResponse{
		Shedding:  ShowShedding(a.Shedding),
		NextDueIn: Given(a.NextDueIn),
		Replayed:  r.Replayed,
		Decided:   WritePlace(a.Place),
		Claims: writeList(r.Claims, func(out *admitv1.Claim, c *admission.Claim) *admitv1.Claim {
			*out = admitv1.Claim{
				Permit:   writePermit(c.Permit),
				Key:      c.Key,
				Category: c.Category,
				Route:    c.Route,
				Group:    c.Group,
				DueAt:    writeWall(c.DueAt),
				Attempt:  c.Attempt,
				CatchUp:  c.CatchUp,
				Batch:    c.Batch,
				Cost:     c.Cost,
				Costs:    c.Costs.Map(),

				StatedMaxAttempts: c.StatedMaxAttempts,
			}
			setWaited(out.Permit, a.Elapsed)
			return out
		}),
	}
}
