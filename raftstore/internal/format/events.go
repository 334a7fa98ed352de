package format

import (
	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
)

func publishToStorage(p *admission.Publish) *storagev1.Publish {
	m := &storagev1.Publish{Pool: p.Pool}
	for _, e := range p.Events {
		m.Events = append(m.Events, eventSpecToStorage(e))
	}
	return m
}

func publishFromStorage(m *storagev1.Publish) *admission.Publish {
	p := &admission.Publish{Pool: m.GetPool()}
	for _, e := range m.GetEvents() {
		p.Events = append(p.Events, eventSpecFromStorage(e))
	}
	return p
}

func eventSpecToStorage(e admission.EventSpec) *storagev1.EventSpec {
	return &storagev1.EventSpec{Id: e.ID, Type: e.Type, Tenant: e.Tenant, Key: e.Key}
}

func eventSpecFromStorage(m *storagev1.EventSpec) admission.EventSpec {
	return admission.EventSpec{ID: m.GetId(), Type: m.GetType(), Tenant: m.GetTenant(), Key: m.GetKey()}
}

func eventRowToStorage(r admission.EventRow) *storagev1.EventRow {
	e := r.Event
	return &storagev1.EventRow{Pool: r.Pool, Offset: e.Offset, Time: int64(e.Time), At: int64(e.At), Spec: eventSpecToStorage(e.EventSpec)}
}

func eventRowFromStorage(m *storagev1.EventRow) admission.EventRow {
	return admission.EventRow{Pool: m.GetPool(), Event: admission.Event{
		Offset: m.GetOffset(), Time: admission.Wall(m.GetTime()), At: admission.Instant(m.GetAt()), EventSpec: eventSpecFromStorage(m.GetSpec()),
	}}
}
