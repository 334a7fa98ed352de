package format

import (
	"errors"
	"fmt"

	"github.com/admitd/admit/admission"
	storagev1 "github.com/admitd/admit/proto/admit/storage/v1"
	"github.com/admitd/admit/raftstore/internal/format/mapper"
)

func poolRowToStorage(r admission.PoolRow) *storagev1.PoolRow {
	m := mapper.PoolRowToStorage(r)
	for _, l := range r.Lanes {
		m.Lanes = append(m.Lanes, &storagev1.LaneRow{
			Name: l.Name, Paused: l.Paused, Yielding: l.Yielding, Floors: l.Floors[:], Tops: l.Tops[:], Shifts: l.Shifts[:],
			Offsets: omitZeros(l.Offsets), Steps: omitZeros(l.Steps), Clocks: omitZeros(l.Clocks),
			Lease: mapper.LeaseOrNil(l.Lease), ShortCallAt: int64(l.ShortCallAt), FullCallsGo: l.FullCallsGo,
		})
	}
	for _, t := range r.Tracks {
		m.Tracks = append(m.Tracks, &storagev1.TrackRow{
			Lane: t.Lane, Category: t.Category, Floors: t.Floors[:], Tops: t.Tops[:], Shifts: t.Shifts[:],
			Offsets: t.Offsets[:], Steps: t.Steps[:], CategoryLease: mapper.LeaseOrNil(t.CategoryLease), ShortCallAt: int64(t.ShortCallAt), FullCallsGo: t.FullCallsGo,
		})
	}
	return m
}

func poolRowFromStorage(m *storagev1.PoolRow) (admission.Row, error) {
	r := mapper.PoolRowFromStorage(m)
	for _, l := range m.Lanes {
		row := admission.LaneRow{Name: l.Name, Paused: l.Paused, Yielding: l.Yielding, Lease: mapper.LeaseFromStorage(l.Lease), ShortCallAt: admission.Wall(l.ShortCallAt), FullCallsGo: l.FullCallsGo}
		if err := errors.Join(
			byClass(&row.Floors, l.Floors), byClass(&row.Tops, l.Tops), byClass(&row.Shifts, l.Shifts),
			byClassOrZeros(&row.Offsets, l.Offsets), byClassOrZeros(&row.Steps, l.Steps), byClassOrZeros(&row.Clocks, l.Clocks),
		); err != nil {
			return nil, err
		}
		r.Lanes = append(r.Lanes, row)
	}
	for _, t := range m.Tracks {
		row := admission.TrackRow{Lane: t.Lane, Category: t.Category, CategoryLease: mapper.LeaseFromStorage(t.CategoryLease), ShortCallAt: admission.Wall(t.ShortCallAt), FullCallsGo: t.FullCallsGo}
		if err := errors.Join(
			byClass(&row.Floors, t.Floors), byClass(&row.Tops, t.Tops), byClass(&row.Shifts, t.Shifts),
			byClass(&row.Offsets, t.Offsets), byClass(&row.Steps, t.Steps),
		); err != nil {
			return nil, err
		}
		r.Tracks = append(r.Tracks, row)
	}
	return r, nil
}

func demandRowToStorage(r admission.FlowRow) *storagev1.DemandRow {
	m := mapper.DemandRowToStorage(r)
	m.Tags, m.Rems, m.Totals, m.Seats = r.Tags[:], r.Rems[:], omitZeros(r.Totals), seatsToStorage(r.Seats[:])
	return m
}

func demandRowFromStorage(m *storagev1.DemandRow) (admission.Row, error) {
	r := mapper.DemandRowFromStorage(m)
	if err := errors.Join(byClass(&r.Tags, m.Tags), byClass(&r.Rems, m.Rems), byClassOrZeros(&r.Totals, m.Totals),
		seatsFromStorage(r.Seats[:], m.Seats)); err != nil {
		return nil, err
	}
	return r, nil
}

// omitZeros returns nil if both values are 0. That keeps a field of feature level 2 out of level 1 snapshots,
// because older nodes reject unknown fields.
func omitZeros(values [2]int64) []int64 {
	if values == [2]int64{} {
		return nil
	}
	return values[:]
}

// byClassOrZeros is the reverse of omitZeros.
func byClassOrZeros(to *[2]int64, from []int64) error {
	if len(from) == 0 {
		return nil
	}
	return byClass(to, from)
}

// byClass copies a row's two values, one for each fair-queue class: tenants within their entitlement, and those
// that borrow beyond it.
func byClass(to *[2]int64, from []int64) error {
	if len(from) != len(to) {
		return fmt.Errorf("%w: a row with %d classes", ErrCorrupt, len(from))
	}
	copy(to[:], from)
	return nil
}

func seatsToStorage(rows []admission.QueueStateRow) []*storagev1.SeatRow {
	list := make([]*storagev1.SeatRow, len(rows))
	for i, r := range rows {
		list[i] = mapper.SeatRowToStorage(r)
	}
	return list
}

func seatsFromStorage(to []admission.QueueStateRow, from []*storagev1.SeatRow) error {
	if len(from) != len(to) {
		return fmt.Errorf("%w: a row with %d seats", ErrCorrupt, len(from))
	}
	for i, m := range from {
		to[i] = mapper.SeatRowFromStorage(m)
	}
	return nil
}

func fillEntry(m *storagev1.EntryRow, retry *storagev1.RetryPolicy, r *admission.JobRow) {
	*m = storagev1.EntryRow{Retry: retry}
	mapper.FillEntryRow(m, r)
	mapper.FillRetryPolicy(retry, r.Retry)
	if r.Rerun.Key != "" {
		m.Rerun = mapper.EntrySpecToStorage(r.Rerun)
	}
	if r.Cadence.Name != "" {
		m.Cadence = mapper.CadencePolicyToStorage(r.Cadence)
	}
	if r.RerunCadence.Name != "" {
		m.RerunCadence = mapper.CadencePolicyToStorage(r.RerunCadence)
	}
}
