package format

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
	"github.com/admitd/admit/raftstore/internal/format/mapper"
)

// rowMessage builds the storage messages for rows. It reuses the messages for jobs and keys: most
// rows are of these kinds, and would otherwise create garbage the size of the state.
type rowMessage struct {
	row   storagev1.Row
	kind  storagev1.Row_Entry
	entry storagev1.EntryRow
	retry storagev1.RetryPolicy

	keyKind storagev1.Row_Key
	key     storagev1.KeyRow
}

// blank returns an empty message into which to decode the given row. It is valid until the next call.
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

// The protobuf field numbers of Row.entry and Row.key.
var (
	entryField = new(storagev1.Row).ProtoReflect().Descriptor().Fields().ByName("entry").Number()
	keyField   = new(storagev1.Row).ProtoReflect().Descriptor().Fields().ByName("key").Number()
)

// hasMaps reports whether a row must be written by reflection, which can sort maps. Unlike the generated code,
// reflection refuses invalid UTF-8.
func hasMaps(m *storagev1.Row) bool {
	switch m.Kind.(type) {
	case *storagev1.Row_Policy, *storagev1.Row_Revision, *storagev1.Row_Edition, *storagev1.Row_Put:
		return true
	}
	return false
}

// of returns the storage message for a row. It is valid until the next call.
func (m *rowMessage) of(row admission.Row) (*storagev1.Row, error) {
	switch r := row.(type) {
	case admission.PolicyRow:
		return &storagev1.Row{Kind: &storagev1.Row_Policy{Policy: mapper.PolicyRowToStorage(r)}}, nil
	case admission.RevisionRow:
		return &storagev1.Row{Kind: &storagev1.Row_Revision{Revision: mapper.RevisionRowToStorage(r)}}, nil
	case admission.PutRow:
		return &storagev1.Row{Kind: &storagev1.Row_Put{Put: mapper.PutRowToStorage(r)}}, nil
	case admission.PoolRow:
		return &storagev1.Row{Kind: &storagev1.Row_Pool{Pool: poolRowToStorage(r)}}, nil
	case admission.TenantRow:
		return &storagev1.Row{Kind: &storagev1.Row_Tenant{Tenant: mapper.TenantRowToStorage(r)}}, nil
	case admission.KeyRow:
		m.key = storagev1.KeyRow{}
		mapper.FillKeyRow(&m.key, r)
		m.keyKind.Key, m.row.Kind = &m.key, &m.keyKind
		return &m.row, nil
	case admission.FlowRow:
		return &storagev1.Row{Kind: &storagev1.Row_Demand{Demand: demandRowToStorage(r)}}, nil
	case admission.EditionRow:
		return &storagev1.Row{Kind: &storagev1.Row_Edition{Edition: mapper.EditionRowToStorage(r)}}, nil
	case admission.TurnRow:
		return &storagev1.Row{Kind: &storagev1.Row_Turn{Turn: mapper.TurnRowToStorage(r)}}, nil
	case admission.PausedGroupRow:
		return &storagev1.Row{Kind: &storagev1.Row_PausedGroup{PausedGroup: mapper.PausedGroupRowToStorage(r)}}, nil
	case admission.QueueRow:
		return &storagev1.Row{Kind: &storagev1.Row_Queue{Queue: mapper.QueueRowToStorage(r)}}, nil
	case admission.JobRow:
		return m.of(&r)
	case *admission.JobRow:
		fillEntry(&m.entry, &m.retry, r)
		m.kind.Entry, m.row.Kind = &m.entry, &m.kind
		return &m.row, nil
	case admission.PermitRow:
		return &storagev1.Row{Kind: &storagev1.Row_Permit{Permit: mapper.PermitRowToStorage(r)}}, nil
	case admission.PartRow:
		return &storagev1.Row{Kind: &storagev1.Row_Part{Part: mapper.PartRowToStorage(r)}}, nil
	case admission.LayerRow:
		return &storagev1.Row{Kind: &storagev1.Row_Layer{Layer: mapper.LayerRowToStorage(r)}}, nil
	case admission.EndedRow:
		return &storagev1.Row{Kind: &storagev1.Row_Ended{Ended: mapper.EndedRowToStorage(r)}}, nil
	case admission.RequestRow:
		return &storagev1.Row{Kind: &storagev1.Row_Request{Request: mapper.RequestRowToStorage(r)}}, nil
	case admission.WaiterRow:
		return &storagev1.Row{Kind: &storagev1.Row_Waiter{Waiter: mapper.WaiterRowToStorage(r)}}, nil
	case admission.ReceiptRow:
		return &storagev1.Row{Kind: &storagev1.Row_Receipt{Receipt: mapper.ReceiptRowToStorage(r)}}, nil
	case admission.StreamRow:
		return &storagev1.Row{Kind: &storagev1.Row_Stream{Stream: mapper.StreamRowToStorage(r)}}, nil
	case admission.EventRow:
		return &storagev1.Row{Kind: &storagev1.Row_Event{Event: mapper.EventRowToStorage(r)}}, nil
	case admission.ConsumerRow:
		return &storagev1.Row{Kind: &storagev1.Row_Consumer{Consumer: mapper.ConsumerRowToStorage(r)}}, nil
	case admission.OpenPauseRow:
		return &storagev1.Row{Kind: &storagev1.Row_OpenPause{OpenPause: mapper.OpenPauseRowToStorage(r)}}, nil
	case admission.UsageDayRow:
		return &storagev1.Row{Kind: &storagev1.Row_UsageDay{UsageDay: mapper.UsageDayRowToStorage(r)}}, nil
	case admission.UsageRow:
		return &storagev1.Row{Kind: &storagev1.Row_Usage{Usage: mapper.UsageRowToStorage(r)}}, nil
	case admission.UsageResetRow:
		return &storagev1.Row{Kind: &storagev1.Row_UsageReset{UsageReset: mapper.UsageResetRowToStorage(r)}}, nil
	case admission.FinishedRow:
		return &storagev1.Row{Kind: &storagev1.Row_Finished{Finished: mapper.FinishedRowToStorage(r)}}, nil
	case admission.DoneRow:
		return &storagev1.Row{Kind: &storagev1.Row_Done{Done: mapper.DoneRowToStorage(r)}}, nil
	}
	return nil, fmt.Errorf("unsupported snapshot row type %T", row)
}

// rowFromStorage converts a storage message to a row. A job's row is appended to entries, and
// returned as a pointer into that slice.
func rowFromStorage(m *storagev1.Row, entries *[]admission.JobRow) (admission.Row, error) {
	switch k := m.Kind.(type) {
	case *storagev1.Row_Policy:
		return mapper.PolicyRowFromStorage(k.Policy), nil
	case *storagev1.Row_Revision:
		return mapper.RevisionRowFromStorage(k.Revision), nil
	case *storagev1.Row_Put:
		return mapper.PutRowFromStorage(k.Put), nil
	case *storagev1.Row_Pool:
		return poolRowFromStorage(k.Pool)
	case *storagev1.Row_Tenant:
		return mapper.TenantRowFromStorage(k.Tenant), nil
	case *storagev1.Row_Key:
		return mapper.KeyRowFromStorage(k.Key), nil
	case *storagev1.Row_Demand:
		return demandRowFromStorage(k.Demand)
	case *storagev1.Row_Edition:
		return mapper.EditionRowFromStorage(k.Edition), nil
	case *storagev1.Row_Turn:
		return mapper.TurnRowFromStorage(k.Turn), nil
	case *storagev1.Row_PausedGroup:
		return mapper.PausedGroupRowFromStorage(k.PausedGroup), nil
	case *storagev1.Row_Queue:
		return mapper.QueueRowFromStorage(k.Queue), nil
	case *storagev1.Row_Entry:
		*entries = append(*entries, mapper.EntryRowFromStorage(k.Entry))
		return &(*entries)[len(*entries)-1], nil
	case *storagev1.Row_Permit:
		return mapper.PermitRowFromStorage(k.Permit), nil
	case *storagev1.Row_Part:
		return mapper.PartRowFromStorage(k.Part), nil
	case *storagev1.Row_Layer:
		return mapper.LayerRowFromStorage(k.Layer), nil
	case *storagev1.Row_Ended:
		return mapper.EndedRowFromStorage(k.Ended), nil
	case *storagev1.Row_Request:
		return mapper.RequestRowFromStorage(k.Request), nil
	case *storagev1.Row_Waiter:
		return mapper.WaiterRowFromStorage(k.Waiter), nil
	case *storagev1.Row_Receipt:
		return mapper.ReceiptRowFromStorage(k.Receipt), nil
	case *storagev1.Row_Stream:
		return mapper.StreamRowFromStorage(k.Stream), nil
	case *storagev1.Row_Event:
		return mapper.EventRowFromStorage(k.Event), nil
	case *storagev1.Row_Consumer:
		return mapper.ConsumerRowFromStorage(k.Consumer), nil
	case *storagev1.Row_OpenPause:
		return mapper.OpenPauseRowFromStorage(k.OpenPause), nil
	case *storagev1.Row_UsageDay:
		return mapper.UsageDayRowFromStorage(k.UsageDay), nil
	case *storagev1.Row_Usage:
		return mapper.UsageRowFromStorage(k.Usage), nil
	case *storagev1.Row_UsageReset:
		return mapper.UsageResetRowFromStorage(k.UsageReset), nil
	case *storagev1.Row_Finished:
		return mapper.FinishedRowFromStorage(k.Finished), nil
	case *storagev1.Row_Done:
		return mapper.DoneRowFromStorage(k.Done), nil
	}
	return nil, fmt.Errorf("%w: unknown row type", ErrUnknownFormat)
}
