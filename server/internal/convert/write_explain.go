package convert

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func WriteExplanation(e *admission.Explanation) *admitv1.Explanation {
	out := &admitv1.Explanation{
		ClusterTime:    durationpb.New(time.Duration(e.At)),
		LogIndex:       e.Index,
		PolicyRevision: e.Revision,
		Pool:           e.Pool,
		Tenant:         e.Tenant,
		Lane:           e.Lane,
		PausedGroup:    e.PausedGroup,
		Waiting:        e.Waiting,
		Categories:     e.Categories,
		Stopping:       WriteStopping(e.Stopping),
	}
	if e.Shed != nil {
		out.Shed = writeShed(e.Shed)
	}
	for _, l := range e.Limits {
		row := &admitv1.ConsultedLimit{Limit: writeLimit(l.Limit), Reason: Reasons[l.Reason], Adaptive: writeAdaptive(l.Adaptive)}
		if l.ReadyIn > 0 {
			row.ReadyIn = durationpb.New(l.ReadyIn)
		}
		out.Limits = append(out.Limits, row)
	}
	if e.Pool != "" && e.Lane != "" {
		out.Share = writeShare(&e.Share)
	}
	if e.Permit == nil && (e.Job == nil || !e.Job.Dead) {
		out.Line = writeLine(&e.Line)
	}
	if r := e.Reserved; r != nil {
		out.Reservation = &admitv1.TokenReservation{
			Tenant: r.Tenant, Lane: r.Lane, Cost: r.Cost, TokensIn: Given(r.TokensIn), Before: r.Before,
			Limit: r.Limit, Scope: writeScope(r.Scope, r.AllTenants), Amount: r.Amount, MinShare: r.MinShare,
		}
	}
	if e.Job != nil {
		out.Entry = writeEntryStanding(e.Job)
	}
	if p := e.Permit; p != nil {
		out.Permit = &admitv1.PermitStanding{
			Permit: writePermit(p.Permit), Entry: p.Job, WorkerId: p.Worker, Cost: p.Cost,
			Borrowed: p.Borrowed, Uncounted: p.Uncounted,
		}
	}
	return out
}

func writeShare(s *admission.TenantState) *admitv1.TenantShare {
	out := &admitv1.TenantShare{
		Entitled: s.Entitled, Weight: s.Weight, PreferredActive: s.Preferred,
		Counted: s.Counted, Active: s.Active, Paused: s.Paused, Plan: s.Plan,
	}
	if s.MaxActive > 0 {
		out.MaxActive = &s.MaxActive
	}
	return out
}

func writeLine(l *admission.LineState) *admitv1.LinePosition {
	out := &admitv1.LinePosition{Tag: l.Tag, Floor: l.Floor, Own: l.Own, Waiting: l.Waiting, Due: l.Due}
	for _, a := range l.First {
		out.First = append(out.First, &admitv1.TenantAhead{Tenant: a.Tenant, Entitled: a.Entitled, Due: a.Due, Waiting: a.Waiting})
	}
	return out
}

func writeEntryStanding(e *admission.JobState) *admitv1.EntryStanding {
	out := &admitv1.EntryStanding{Entry: WriteEntry(e.ListedJob), Ahead: e.Ahead, RoutesAhead: e.RoutesAhead, WaitsFor: e.WaitsFor, Throttles: e.Throttles}
	if e.DueIn > 0 {
		out.DueIn = durationpb.New(e.DueIn)
	}
	return out
}
