package format

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

// rowMessage makes the messages of rows. Those of entries and keys are used again: most
// rows are of these kinds, and would leave as much garbage as the state has bytes.
type rowMessage struct {
	row   storagev1.Row
	kind  storagev1.Row_Entry
	entry storagev1.EntryRow
	retry storagev1.RetryPolicy

	keyKind storagev1.Row_Key
	key     storagev1.KeyRow
}

// blank returns a message to decode a row into, which is good until the next call.
func (m *rowMessage) blank(encoded []byte) *storagev1.Row {
	*m = rowMessage{}
	switch kind, _, _ := protowire.ConsumeTag(encoded); kind {
	case entryField:
		m.entry.Retry, m.kind.Entry, m.row.Kind = &m.retry, &m.entry, &m.kind
	case keyField:
		m.keyKind.Key, m.row.Kind = &m.key, &m.keyKind
	}
	return &m.row
}

// The numbers of Row.entry and Row.key.
var (
	entryField = new(storagev1.Row).ProtoReflect().Descriptor().Fields().ByName("entry").Number()
	keyField   = new(storagev1.Row).ProtoReflect().Descriptor().Fields().ByName("key").Number()
)

func (m *rowMessage) ofKey(r *admission.KeyRow) *storagev1.Row {
	m.key = storagev1.KeyRow{
		Pool: r.Pool, Bucket: r.Bucket, Tenant: r.Tenant, Value: r.Value,
		Used: r.Used, Rem: r.Rem, At: int64(r.At), CheckAt: int64(r.CheckAt),
	}
	m.keyKind.Key, m.row.Kind = &m.key, &m.keyKind
	return &m.row
}

// of returns the row's message, which is good until the next call.
func (m *rowMessage) of(row admission.Row) (*storagev1.Row, error) {
	switch r := row.(type) {
	case admission.PolicyRow:
		return &storagev1.Row{Kind: &storagev1.Row_Policy{Policy: &storagev1.PolicyRow{
			Policy: policyToStorage(r.Policy), Draining: policyToStorage(r.Draining), AppliedBy: r.AppliedBy,
		}}}, nil
	case admission.RevisionRow:
		return &storagev1.Row{Kind: &storagev1.Row_Revision{Revision: &storagev1.RevisionRow{
			Revision: r.Revision, AppliedAt: int64(r.AppliedAt), Policy: policyToStorage(r.Policy), AppliedBy: r.AppliedBy,
		}}}, nil
	case admission.PutRow:
		return &storagev1.Row{Kind: &storagev1.Row_Put{Put: &storagev1.PutRow{
			Pool: r.Pool, Tenant: tenantToStorage(&r.Tenant),
		}}}, nil
	case admission.PoolRow:
		return &storagev1.Row{Kind: &storagev1.Row_Pool{Pool: poolRowToStorage(r)}}, nil
	case admission.TenantRow:
		return &storagev1.Row{Kind: &storagev1.Row_Tenant{Tenant: &storagev1.TenantRow{
			Num: r.Num, Pool: r.Pool, Id: r.ID, Paused: r.Paused, IdleAt: int64(r.IdleAt), Spare: r.Spare,
			Buckets: bucketsToStorage(r.Buckets),
		}}}, nil
	case admission.KeyRow:
		return m.ofKey(&r), nil
	case admission.DemandRow:
		return &storagev1.Row{Kind: &storagev1.Row_Demand{Demand: &storagev1.DemandRow{
			Tenant: r.Tenant, Lane: r.Lane, Tags: r.Tags[:], Rems: r.Rems[:], Weight: r.Weight,
			Seats: seatsToStorage(r.Seats[:]), Backlog: r.Backlog, Reported: int64(r.Reported), Lingers: int64(r.Lingers),
			UncappedAt: int64(r.UncappedAt), Track: r.Track, Credit: r.Credit, Estimate: r.Estimate, Marks: string(r.Marks),
			Totals: omitZeros(r.Totals),
		}}}, nil
	case admission.PausedGroupRow:
		return &storagev1.Row{Kind: &storagev1.Row_PausedGroup{PausedGroup: &storagev1.PausedGroupRow{
			Tenant: r.Tenant, Group: r.Group,
		}}}, nil
	case admission.QueueRow:
		return &storagev1.Row{Kind: &storagev1.Row_Queue{Queue: &storagev1.QueueRow{
			Tenant: r.Tenant, Lane: r.Lane, Route: r.Route, Group: r.Group, Turn: r.Turn,
			RipeFirst: int64(r.RipeFirst), RipeSeq: r.RipeSeq, Track: r.Track,
		}}}, nil
	case admission.EntryRow:
		return m.of(&r)
	case *admission.EntryRow:
		fillEntry(&m.entry, &m.retry, r)
		m.kind.Entry, m.row.Kind = &m.entry, &m.kind
		return &m.row, nil
	case admission.PermitRow:
		return &storagev1.Row{Kind: &storagev1.Row_Permit{Permit: permitToStorage(&r)}}, nil
	case admission.PartRow:
		return &storagev1.Row{Kind: &storagev1.Row_Part{Part: partToStorage(&r)}}, nil
	case admission.LayerRow:
		return &storagev1.Row{Kind: &storagev1.Row_Layer{Layer: &storagev1.LayerRow{
			Pool: r.Pool, Tenant: r.Tenant, Bucket: r.Bucket, Fence: r.Fence, Tokens: r.Tokens, Fraction: r.Fraction,
			KeyTenant: r.KeyTenant, KeyValue: r.KeyValue,
		}}}, nil
	case admission.EndedRow:
		return &storagev1.Row{Kind: &storagev1.Row_Ended{Ended: &storagev1.EndedRow{
			Token: tokenToStorage(r.Token), Pool: r.Pool, Tenant: r.Tenant, At: int64(r.At), Seq: r.Seq, Expired: r.Expired,
		}}}, nil
	case admission.RequestRow:
		return &storagev1.Row{Kind: &storagev1.Row_Request{Request: requestToStorage(&r)}}, nil
	case admission.WaiterRow:
		return &storagev1.Row{Kind: &storagev1.Row_Waiter{Waiter: waiterToStorage(&r)}}, nil
	case admission.ReceiptRow:
		return &storagev1.Row{Kind: &storagev1.Row_Receipt{Receipt: &storagev1.ReceiptRow{
			Pool: r.Pool, Tenant: r.Tenant, Key: r.Key, Digest: r.Digest, Statuses: r.Statuses, At: int64(r.At), Seq: r.Seq,
		}}}, nil
	case admission.StreamRow:
		return &storagev1.Row{Kind: &storagev1.Row_Stream{Stream: &storagev1.StreamRow{Pool: r.Pool, First: r.First}}}, nil
	case admission.EventRow:
		return &storagev1.Row{Kind: &storagev1.Row_Event{Event: eventRowToStorage(r)}}, nil
	case admission.ConsumerRow:
		return &storagev1.Row{Kind: &storagev1.Row_Consumer{Consumer: &storagev1.ConsumerRow{
			Pool: r.Pool, Tenant: r.Consumer.Tenant, Name: r.Consumer.Name, Offset: r.Consumer.Offset,
		}}}, nil
	case admission.OpenPauseRow:
		return &storagev1.Row{Kind: &storagev1.Row_OpenPause{OpenPause: &storagev1.OpenPauseRow{
			Pool: r.Pool, Tenant: r.Tenant, Bucket: r.Bucket, Until: int64(r.Until),
		}}}, nil
	case admission.DoneRow:
		return &storagev1.Row{Kind: &storagev1.Row_Done{Done: &storagev1.DoneRow{
			Pool: r.Pool, Tenant: r.Tenant, Key: r.Key, At: int64(r.At), Seq: r.Seq,
		}}}, nil
	}
	return nil, fmt.Errorf("unsupported snapshot row type %T", row)
}

// rowFromStorage returns the row of a message. An entry is appended to entries, and returned
// as a pointer there.
func rowFromStorage(m *storagev1.Row, entries *[]admission.EntryRow) (admission.Row, error) {
	switch k := m.Kind.(type) {
	case *storagev1.Row_Policy:
		return admission.PolicyRow{
			Policy: policyFromStorage(k.Policy.Policy), Draining: policyFromStorage(k.Policy.Draining), AppliedBy: k.Policy.AppliedBy,
		}, nil
	case *storagev1.Row_Revision:
		return admission.RevisionRow{
			Revision: k.Revision.Revision, AppliedAt: admission.Wall(k.Revision.AppliedAt), Policy: policyFromStorage(k.Revision.Policy),
			AppliedBy: k.Revision.AppliedBy,
		}, nil
	case *storagev1.Row_Put:
		return admission.PutRow{Pool: k.Put.Pool, Tenant: tenantFromStorage(k.Put.Tenant)}, nil
	case *storagev1.Row_Pool:
		return poolRowFromStorage(k.Pool)
	case *storagev1.Row_Tenant:
		t := k.Tenant
		return admission.TenantRow{
			Num: t.Num, Pool: t.Pool, ID: t.Id, Paused: t.Paused, IdleAt: admission.Instant(t.IdleAt), Spare: t.Spare,
			Buckets: bucketsFromStorage(t.Buckets),
		}, nil
	case *storagev1.Row_Key:
		r := k.Key
		return admission.KeyRow{
			Pool: r.Pool, Bucket: r.Bucket, Tenant: r.Tenant, Value: r.Value,
			Used: r.Used, Rem: r.Rem, At: admission.Instant(r.At), CheckAt: admission.Instant(r.CheckAt),
		}, nil
	case *storagev1.Row_Demand:
		d := k.Demand
		r := admission.DemandRow{
			Tenant: d.Tenant, Lane: d.Lane, Weight: d.Weight, Backlog: d.Backlog, Reported: admission.Instant(d.Reported),
			Lingers: admission.Wall(d.Lingers), UncappedAt: admission.Wall(d.UncappedAt),
			Track: d.Track, Credit: d.Credit, Estimate: d.Estimate, Marks: admission.Amounts(d.Marks),
		}
		if err := errors.Join(byClass(&r.Tags, d.Tags), byClass(&r.Rems, d.Rems), byClassOrZeros(&r.Totals, d.Totals),
			seatsFromStorage(r.Seats[:], d.Seats)); err != nil {
			return nil, err
		}
		return r, nil
	case *storagev1.Row_PausedGroup:
		return admission.PausedGroupRow{Tenant: k.PausedGroup.Tenant, Group: k.PausedGroup.Group}, nil
	case *storagev1.Row_Queue:
		r := k.Queue
		return admission.QueueRow{
			Tenant: r.Tenant, Lane: r.Lane, Route: r.Route, Group: r.Group, Turn: r.Turn,
			RipeFirst: admission.Wall(r.RipeFirst), RipeSeq: r.RipeSeq, Track: r.Track,
		}, nil
	case *storagev1.Row_Entry:
		*entries = append(*entries, entryFromStorage(k.Entry))
		return &(*entries)[len(*entries)-1], nil
	case *storagev1.Row_Permit:
		return permitFromStorage(k.Permit), nil
	case *storagev1.Row_Part:
		return partFromStorage(k.Part), nil
	case *storagev1.Row_Layer:
		l := k.Layer
		return admission.LayerRow{
			Pool: l.Pool, Tenant: l.Tenant, Bucket: l.Bucket, Fence: l.Fence, Tokens: l.Tokens, Fraction: l.Fraction,
			KeyTenant: l.KeyTenant, KeyValue: l.KeyValue,
		}, nil
	case *storagev1.Row_Ended:
		e := k.Ended
		return admission.EndedRow{
			Token: tokenFromStorage(e.Token), Pool: e.Pool, Tenant: e.Tenant, At: admission.Instant(e.At), Seq: e.Seq, Expired: e.Expired,
		}, nil
	case *storagev1.Row_Request:
		return requestFromStorage(k.Request), nil
	case *storagev1.Row_Waiter:
		return waiterFromStorage(k.Waiter), nil
	case *storagev1.Row_Receipt:
		r := k.Receipt
		return admission.ReceiptRow{
			Pool: r.Pool, Tenant: r.Tenant, Key: r.Key, Digest: r.Digest, Statuses: r.Statuses, At: admission.Instant(r.At), Seq: r.Seq,
		}, nil
	case *storagev1.Row_Stream:
		return admission.StreamRow{Pool: k.Stream.Pool, First: k.Stream.First}, nil
	case *storagev1.Row_Event:
		return eventRowFromStorage(k.Event), nil
	case *storagev1.Row_Consumer:
		c := k.Consumer
		return admission.ConsumerRow{Pool: c.Pool, Consumer: admission.Consumer{Tenant: c.Tenant, Name: c.Name, Offset: c.Offset}}, nil
	case *storagev1.Row_OpenPause:
		p := k.OpenPause
		return admission.OpenPauseRow{Pool: p.Pool, Tenant: p.Tenant, Bucket: p.Bucket, Until: admission.Instant(p.Until)}, nil
	case *storagev1.Row_Done:
		d := k.Done
		return admission.DoneRow{
			Pool: d.Pool, Tenant: d.Tenant, Key: d.Key, At: admission.Instant(d.At), Seq: d.Seq,
		}, nil
	}
	return nil, fmt.Errorf("%w: unknown row type", ErrUnknownFormat)
}
