package format

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

// opsField is the number of Command.ops.
const opsField = 4

// Stamp is what the proposer adds to the operations of an entry.
type Stamp struct {
	Proposal uint64
	T        admission.Instant
	W        admission.Wall
	// Check is zero but now and then.
	Check Check
	// Boundaries are those of admission.Entry.
	Boundaries []admission.Boundary
}

// EncodeCommand returns an entry's bytes. Each op is given as AppendOp wrote
// it: whoever asks has encoded it already, so the proposer, of which there is
// only one, need but copy.
func EncodeCommand(s Stamp, ops [][]byte, opBytes int) ([]byte, error) {
	const perOp, head = 1 + 3, envelopeSize + 9 + 2*11 + 22
	b := make([]byte, envelopeSize, head+opBytes+perOp*len(ops))
	b, err := proto.MarshalOptions{}.MarshalAppend(b, &storagev1.Command{
		Proposal: s.Proposal, T: int64(s.T), W: int64(s.W), Check: checkToStorage(s.Check),
		Boundaries: boundariesToStorage(s.Boundaries),
	})
	if err != nil {
		return nil, fmt.Errorf("encode a command's stamp: %w", err)
	}
	for _, op := range ops {
		b = protowire.AppendTag(b, opsField, protowire.BytesType)
		b = protowire.AppendBytes(b, op)
	}
	sealEnvelope(b)
	return b, nil
}

// DecodeCommand is the reverse of EncodeCommand. The entry keeps nothing of b.
func DecodeCommand(index uint64, b []byte) (admission.Entry, Stamp, error) {
	payload, err := openEnvelope(b)
	if err == nil {
		err = commandSchema.check(payload)
	}
	if err != nil {
		return admission.Entry{}, Stamp{}, err
	}
	var c storagev1.Command
	if err := c.UnmarshalVT(payload); err != nil {
		return admission.Entry{}, Stamp{}, fmt.Errorf("%w: decode command: %w", ErrCorrupt, err)
	}
	e := admission.Entry{
		Index: index,
		T:     admission.Instant(c.T),
		W:     admission.Wall(c.W),
		Ops:   make([]admission.Op, len(c.Ops)),

		Boundaries: boundariesFromStorage(c.Boundaries),
	}
	for i, op := range c.Ops {
		if e.Ops[i], err = opFromStorage(op); err != nil {
			return admission.Entry{}, Stamp{}, fmt.Errorf("operation %d: %w", i, err)
		}
	}
	return e, Stamp{c.Proposal, e.T, e.W, checkFromStorage(c.Check), e.Boundaries}, nil
}

func checkToStorage(c Check) *storagev1.Check {
	if c == (Check{}) {
		return nil
	}
	return &storagev1.Check{Index: c.Index, Digest: c.Digest}
}

func checkFromStorage(m *storagev1.Check) Check { return Check{m.GetIndex(), m.GetDigest()} }

func boundariesToStorage(boundaries []admission.Boundary) (list []*storagev1.Boundary) {
	for _, b := range boundaries {
		list = append(list, &storagev1.Boundary{Calendar: calendarToStorage(b.Calendar), End: int64(b.End)})
	}
	return list
}

func boundariesFromStorage(list []*storagev1.Boundary) (boundaries []admission.Boundary) {
	for _, m := range list {
		boundaries = append(boundaries, admission.Boundary{Calendar: calendarFromStorage(m.Calendar), End: admission.Wall(m.End)})
	}
	return boundaries
}

// AppendOp appends op in its log encoding.
func AppendOp(b []byte, op admission.Op) ([]byte, error) {
	m, err := opToStorage(op)
	if err == nil {
		b, err = appendMessage(b, m, m.SizeVT())
	}
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", op, err)
	}
	return b, nil
}

func opToStorage(op admission.Op) (*storagev1.Op, error) {
	switch op := op.(type) {
	case *admission.Acquire:
		return &storagev1.Op{Kind: &storagev1.Op_Acquire{Acquire: acquireToStorage(op)}}, nil
	case *admission.Release:
		return &storagev1.Op{Kind: &storagev1.Op_Release{Release: releaseToStorage(op)}}, nil
	case *admission.PutTenants:
		return &storagev1.Op{Kind: &storagev1.Op_PutTenants{PutTenants: putTenantsToStorage(op)}}, nil
	case *admission.Take:
		return &storagev1.Op{Kind: &storagev1.Op_Take{Take: takeToStorage(op)}}, nil
	case *admission.LeaseShare:
		return &storagev1.Op{Kind: &storagev1.Op_LeaseShare{LeaseShare: leaseShareToStorage(op)}}, nil
	case *admission.Renew:
		return &storagev1.Op{Kind: &storagev1.Op_Renew{Renew: renewToStorage(op)}}, nil
	case *admission.NextDue:
		return &storagev1.Op{Kind: &storagev1.Op_NextDue{NextDue: nextDueToStorage(op)}}, nil
	case *admission.Schedule:
		return &storagev1.Op{Kind: &storagev1.Op_Schedule{Schedule: scheduleToStorage(op)}}, nil
	case admission.Unschedule:
		return &storagev1.Op{Kind: &storagev1.Op_Unschedule{Unschedule: &storagev1.Unschedule{
			Pool: op.Pool, Tenant: op.Tenant, Key: op.Key,
		}}}, nil
	case *admission.Redrive:
		return &storagev1.Op{Kind: &storagev1.Op_Redrive{Redrive: redriveToStorage(op)}}, nil
	case *admission.PurgeDead:
		return &storagev1.Op{Kind: &storagev1.Op_PurgeDead{PurgeDead: purgeToStorage(op)}}, nil
	case *admission.Publish:
		return &storagev1.Op{Kind: &storagev1.Op_Publish{Publish: publishToStorage(op)}}, nil
	case *admission.CommitOffset:
		return &storagev1.Op{Kind: &storagev1.Op_CommitOffset{CommitOffset: &storagev1.CommitOffset{
			Pool: op.Pool, Tenant: op.Consumer.Tenant, Name: op.Consumer.Name, Offset: op.Consumer.Offset,
		}}}, nil
	case *admission.DeleteConsumer:
		return &storagev1.Op{Kind: &storagev1.Op_DeleteConsumer{DeleteConsumer: &storagev1.DeleteConsumer{
			Pool: op.Pool, Tenant: op.Tenant, Name: op.Name,
		}}}, nil
	case admission.Detach:
		return &storagev1.Op{Kind: &storagev1.Op_Detach{Detach: &storagev1.Detach{
			Waiter: waiterKeyToStorage(op.Waiter),
		}}}, nil
	case *admission.ReportDemand:
		return &storagev1.Op{Kind: &storagev1.Op_ReportDemand{ReportDemand: reportToStorage(op)}}, nil
	case admission.Upgrade:
		return &storagev1.Op{Kind: &storagev1.Op_Upgrade{Upgrade: &storagev1.Upgrade{Level: uint32(op.Level)}}}, nil
	case admission.TermStart:
		return &storagev1.Op{Kind: &storagev1.Op_TermStart{TermStart: &storagev1.TermStart{Gap: int64(op.Gap)}}}, nil
	case admission.ApplyPolicy:
		return &storagev1.Op{Kind: &storagev1.Op_ApplyPolicy{ApplyPolicy: &storagev1.ApplyPolicy{
			Policy: policyToStorage(op.Policy), ExpectedRevision: op.ExpectedRevision, Drain: op.Drain, AppliedBy: op.AppliedBy,
		}}}, nil
	case *admission.UpdateTenant:
		return &storagev1.Op{Kind: &storagev1.Op_UpdateTenant{UpdateTenant: &storagev1.UpdateTenant{
			Pool: op.Pool, Tenant: tenantToStorage(&op.Tenant), Clear: op.Clear,
		}}}, nil
	case admission.Pause:
		return &storagev1.Op{Kind: &storagev1.Op_Pause{Pause: &storagev1.Pause{
			Pool: op.Pool, Kind: uint32(op.Kind), Name: op.Name, Tenant: op.Tenant, Resume: op.Resume,
		}}}, nil
	}
	return nil, fmt.Errorf("unsupported operation type %T", op)
}

func opFromStorage(m *storagev1.Op) (admission.Op, error) {
	switch k := m.Kind.(type) {
	case *storagev1.Op_Acquire:
		return acquireFromStorage(k.Acquire), nil
	case *storagev1.Op_Release:
		return releaseFromStorage(k.Release), nil
	case *storagev1.Op_PutTenants:
		return putTenantsFromStorage(k.PutTenants), nil
	case *storagev1.Op_Take:
		return takeFromStorage(k.Take), nil
	case *storagev1.Op_LeaseShare:
		return leaseShareFromStorage(k.LeaseShare), nil
	case *storagev1.Op_Renew:
		return renewFromStorage(k.Renew), nil
	case *storagev1.Op_NextDue:
		return nextDueFromStorage(k.NextDue), nil
	case *storagev1.Op_Schedule:
		return scheduleFromStorage(k.Schedule), nil
	case *storagev1.Op_Unschedule:
		u := k.Unschedule
		return admission.Unschedule{Pool: u.Pool, Tenant: u.Tenant, Key: u.Key}, nil
	case *storagev1.Op_UpdateTenant:
		u := k.UpdateTenant
		return &admission.UpdateTenant{Pool: u.Pool, Tenant: tenantFromStorage(u.Tenant), Clear: u.Clear}, nil
	case *storagev1.Op_Redrive:
		return redriveFromStorage(k.Redrive), nil
	case *storagev1.Op_PurgeDead:
		return purgeFromStorage(k.PurgeDead), nil
	case *storagev1.Op_Publish:
		return publishFromStorage(k.Publish), nil
	case *storagev1.Op_CommitOffset:
		c := k.CommitOffset
		return &admission.CommitOffset{Pool: c.GetPool(), Consumer: admission.Consumer{Tenant: c.GetTenant(), Name: c.GetName(), Offset: c.GetOffset()}}, nil
	case *storagev1.Op_DeleteConsumer:
		c := k.DeleteConsumer
		return &admission.DeleteConsumer{Pool: c.GetPool(), Tenant: c.GetTenant(), Name: c.GetName()}, nil
	case *storagev1.Op_Detach:
		d := k.Detach
		return admission.Detach{Waiter: waiterKeyFromStorage(d.GetWaiter())}, nil
	case *storagev1.Op_ReportDemand:
		return reportFromStorage(k.ReportDemand), nil
	case *storagev1.Op_Upgrade:
		return admission.Upgrade{Level: admission.FeatureLevel(k.Upgrade.Level)}, CheckLevel(k.Upgrade.Level)
	case *storagev1.Op_TermStart:
		return admission.TermStart{Gap: time.Duration(k.TermStart.Gap)}, nil
	case *storagev1.Op_ApplyPolicy:
		return admission.ApplyPolicy{
			Policy: policyFromStorage(k.ApplyPolicy.Policy), ExpectedRevision: k.ApplyPolicy.ExpectedRevision,
			Drain: k.ApplyPolicy.Drain, AppliedBy: k.ApplyPolicy.AppliedBy,
		}, nil
	case *storagev1.Op_Pause:
		p := k.Pause
		return admission.Pause{
			Pool: p.Pool, Kind: admission.TargetKind(p.Kind), Name: p.Name, Tenant: p.Tenant, Resume: p.Resume,
		}, nil
	}
	return nil, fmt.Errorf("%w: an operation must have exactly one type", ErrUnknownFormat)
}

// CheckLevel rejects stored data whose feature level this version does not support.
func CheckLevel(level uint32) error {
	if latest := admission.LatestLevel(); level < 1 || level > uint32(latest) {
		return fmt.Errorf("%w: feature level %d, but this binary supports 1 to %d; run a newer admitd", ErrUnknownFormat, level, latest)
	}
	return nil
}
