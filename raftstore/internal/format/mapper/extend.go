package mapper

import (
	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

// The generated code calls the functions in this file. They must not call generated functions, because goverter
// loads the package without mapper_gen.go.

// Protobuf has no int, uint8 or uint16, and goverter converts between sizes only when told how.

func widenInt(n int) int64         { return int64(n) }
func widenUint8(n uint8) uint32    { return uint32(n) }
func widenUint16(n uint16) uint32  { return uint32(n) }
func narrowInt(n int64) int        { return int(n) }
func narrowUint8(n uint32) uint8   { return uint8(n) }
func narrowUint16(n uint32) uint16 { return uint16(n) }

// The engine keeps some binary data in Go strings, so that its structs can be compared with ==. A protobuf string
// must be valid UTF-8, so these two functions convert such fields to and from protobuf bytes.

func widenString(s string) []byte {
	if s == "" {
		return nil
	}
	return []byte(s)
}

func narrowString(b []byte) string { return string(b) }

// The OrNil functions map a zero value to nil instead of an empty message, which would encode to
// different bytes.

func nodeOrNil(n admission.Node) *storagev1.Node {
	if n == (admission.Node{}) {
		return nil
	}
	return &storagev1.Node{Id: n.ID, Owned: n.Owned, Total: n.Total}
}

func calendarOrNil(c admission.Calendar) *storagev1.Calendar {
	if c == (admission.Calendar{}) {
		return nil
	}
	return &storagev1.Calendar{Window: uint32(c.Window), TimeZone: c.TimeZone}
}

func tokenShareOrNil(t admission.TokenShare) *storagev1.TokenShare {
	if t == (admission.TokenShare{}) {
		return nil
	}
	return &storagev1.TokenShare{
		Max: t.Max, Ttl: int64(t.TTL), IdleReturn: int64(t.IdleReturn), OnLoss: uint32(t.OnLoss), Safe: t.Safe,
	}
}

func batchOrNil(b admission.BatchPolicy) *storagev1.BatchPolicy {
	if b == (admission.BatchPolicy{}) {
		return nil
	}
	return &storagev1.BatchPolicy{Size: b.Size, Only: b.Only, Linger: int64(b.Linger), Shared: b.Shared}
}

func retryOrNil(r admission.RetryPolicy) *storagev1.RetryPolicy {
	if r == (admission.RetryPolicy{}) {
		return nil
	}
	return &storagev1.RetryPolicy{MaxAttempts: r.MaxAttempts, Base: int64(r.Base), Max: int64(r.Max)}
}

func usageOrNil(u admission.UsagePolicy) *storagev1.UsagePolicy {
	if u == (admission.UsagePolicy{}) {
		return nil
	}
	return &storagev1.UsagePolicy{
		Enabled: u.Enabled, Retention: int64(u.Retention), By: string(u.By), TimeZone: u.TimeZone, RowsPerDay: u.RowsPerDay,
		Meters: string(u.Meters), MetricsTenants: u.MetricsTenants,
	}
}

func finishedJobsOrNil(f admission.FinishedJobsPolicy) *storagev1.FinishedJobsPolicy {
	if f == (admission.FinishedJobsPolicy{}) {
		return nil
	}
	return &storagev1.FinishedJobsPolicy{Enabled: f.Enabled, MaxCount: f.MaxCount, MaxAge: int64(f.MaxAge)}
}

// chargeOrNil omits a ChargeRow with ID 0, which is unset: only a POOL bucket's BucketRow has a Charge.
func chargeOrNil(c admission.ChargeRow) *storagev1.ChargeRow {
	if c.ID == 0 {
		return nil
	}
	m := &storagev1.ChargeRow{
		Id: c.ID, Flips: c.Flips, LastReset: c.LastReset, BlockedCalendar: calendarOrNil(c.BlockedCalendar), BlockedOneShot: c.BlockedOneShot,
	}
	for _, e := range c.Edits {
		m.Edits = append(m.Edits, &storagev1.EditRow{Before: e.Before, Meter: e.Meter, Categories: string(e.Categories), RateChanged: e.RateChanged})
	}
	return m
}

func blameOrNil(b admission.BlameRow) *storagev1.BlameRow {
	if b == (admission.BlameRow{}) {
		return nil
	}
	return &storagev1.BlameRow{Scores: widenString(b.Scores), Trust: b.Trust, TrustUntil: int64(b.TrustUntil), FirstCut: b.FirstCut}
}

func breakerOrNil(k admission.BreakerRow) *storagev1.BreakerRow {
	if k == (admission.BreakerRow{}) {
		return nil
	}
	return &storagev1.BreakerRow{Strikes: k.Strikes, Job: k.Job, Fence: k.Fence, Cause: uint32(k.Cause), RetryAt: int64(k.RetryAt)}
}

func sweepOrNil(s admission.SweepRow) *storagev1.SweepRow {
	if !s.Running {
		return nil
	}
	return &storagev1.SweepRow{Running: true, Tenant: s.Tenant, Key: s.Key, Occurrence: s.Occurrence}
}

func clockOrNil(c admission.ClockRow) *storagev1.ClockRow {
	if c == (admission.ClockRow{}) {
		return nil
	}
	return &storagev1.ClockRow{
		Ahead: int64(c.Ahead), JumpedAt: int64(c.JumpedAt), Back: int64(c.Back), RepairAt: int64(c.RepairAt),
		Sweep: sweepOrNil(c.Sweep), Since: int64(c.Since), Seq: c.Seq,
	}
}

func memoryOrNil(m admission.MemoryRow) *storagev1.MemoryRow {
	if m == (admission.MemoryRow{}) {
		return nil
	}
	return &storagev1.MemoryRow{Budget: m.Budget, Inherited: m.Inherited, InheritedBacklog: m.InheritedBacklog, InheritedRest: m.InheritedRest}
}

// LeaseOrNil is exported because package format maps a pool's lanes by hand, in poolRowToStorage.
func LeaseOrNil(l admission.PollLeaseRow) *storagev1.PollLeaseRow {
	if l == (admission.PollLeaseRow{}) {
		return nil
	}
	return &storagev1.PollLeaseRow{
		Renewed: int64(l.Renewed), Until: int64(l.Until), Blocked: l.Blocked, Lacked: l.Lacked, Slots: l.Slots, Spare: l.Spare, Polled: int64(l.Polled),
		LackedBeyond: string(l.LackedBeyond),
	}
}

func ticketOrNil(t admission.TicketRow) *storagev1.TicketRow {
	if t == (admission.TicketRow{}) {
		return nil
	}
	return &storagev1.TicketRow{Key: t.Key, Kept: string(t.Kept), Until: int64(t.Until), Missed: t.Missed, Issued: int64(t.Issued), Yields: t.Yields}
}

func parkingOrNil(p admission.ParkingRow) *storagev1.ParkingRow {
	if p == (admission.ParkingRow{}) {
		return nil
	}
	return &storagev1.ParkingRow{Bucket: p.Bucket, Shared: p.Shared, Need: p.Need, Seq: p.Seq, Reason: uint32(p.Reason), Value: p.Value, ReviewAt: int64(p.ReviewAt)}
}
