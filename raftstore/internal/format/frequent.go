package format

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

// What an entry has hundreds of is encoded and decoded one by one, by way of a message that
// serves again. The bytes are those of the whole tree of messages, without its garbage.

// The numbers of Op.acquire, Op.release, Op.put_tenants and PutTenants.rows.
const acquireField, releaseField, putTenantsField, rowsField = 4, 7, 20, 2

// AppendOp appends op as the log holds it.
func AppendOp(b []byte, op admission.Op) (_ []byte, err error) {
	var field []byte
	switch op := op.(type) {
	case *admission.Acquire:
		m := acquireToStorage(op)
		b, field = appendField(b, acquireField, m.SizeVT())
		_, err = m.MarshalToSizedBufferVT(field)
	case *admission.Release:
		m := releaseToStorage(op)
		b, field = appendField(b, releaseField, m.SizeVT())
		_, err = m.MarshalToSizedBufferVT(field)
	case *admission.PutTenants:
		field, err = encodePutTenants(op)
		b = protowire.AppendBytes(protowire.AppendTag(b, putTenantsField, protowire.BytesType), field)
	default:
		var m *storagev1.Op
		if m, err = opToStorage(op); err == nil {
			b, err = appendMessage(b, m, m.SizeVT())
		}
	}
	if err != nil {
		return nil, fmt.Errorf("encode %T: %w", op, err)
	}
	return b, nil
}

func encodePutTenants(op *admission.PutTenants) ([]byte, error) {
	b, err := (&storagev1.PutTenants{Pool: op.Pool}).MarshalVT()
	for i := 0; i < len(op.Rows) && err == nil; i++ {
		m := storagev1.TenantPut{Tenant: tenantToStorage(&op.Rows[i].Tenant), Remove: op.Rows[i].Remove}
		var field []byte
		b, field = appendField(b, rowsField, m.SizeVT())
		_, err = m.MarshalToSizedBufferVT(field)
	}
	return b, err
}

// opDecoder has the messages that serve again.
type opDecoder struct {
	acquire storagev1.Acquire
	release storagev1.Release
}

// decode is the reverse of AppendOp.
func (d *opDecoder) decode(b []byte) (admission.Op, error) {
	switch kind, field := onlyField(b); kind {
	case acquireField:
		d.acquire.Reset()
		err := decodeInto(field, &d.acquire)
		return acquireFromStorage(&d.acquire), err
	case releaseField:
		d.release.Reset()
		err := decodeInto(field, &d.release)
		return releaseFromStorage(&d.release), err
	case putTenantsField:
		return decodePutTenants(field)
	}
	var m storagev1.Op
	if err := decodeInto(b, &m); err != nil {
		return nil, err
	}
	return opFromStorage(&m)
}

func decodePutTenants(b []byte) (admission.Op, error) {
	var (
		head   storagev1.PutTenants
		row    storagev1.TenantPut
		tenant storagev1.TenantPolicy
	)
	rows, rest, err := splitFields(b, rowsField)
	if err := cmp.Or(err, decodeInto(rest, &head)); err != nil {
		return nil, err
	}
	op := &admission.PutTenants{Pool: head.Pool, Rows: make([]admission.TenantPut, len(rows))}
	for i, field := range rows {
		tenant.Reset()
		row.Tenant, row.Remove = &tenant, false
		if err := decodeInto(field, &row); err != nil {
			return nil, err
		}
		op.Rows[i] = admission.TenantPut{Tenant: tenantFromStorage(&tenant), Remove: row.Remove}
	}
	return op, nil
}

// decodeInto decodes into a message that is empty.
func decodeInto(b []byte, m interface {
	proto.Message
	UnmarshalVT([]byte) error
}) error {
	if err := m.UnmarshalVT(b); err != nil {
		return fmt.Errorf("%w: decode %T: %w", ErrCorrupt, m, err)
	}
	return nil
}
