package admission

import "cmp"

// This file has the stored form of the lines for all_tenants values; see fair_value.go.

// TurnRow is the stored part of the line for one value of a key. The row without a Lane has the line's timer in At,
// valueLine.served in Tag, and its valueShares in Credits, Owed and Seq.
// A row without a Tenant has a lane's floor in Tag, its last Seq, and its linePace in Bucket and At.
// The others are the tenants' turns.
type TurnRow struct {
	Pool, Key, Value, Lane, Tenant string
	Tag                            int64
	Seq                            uint64
	At                             Instant
	Bucket                         string
	Credits                        Amounts
	Owed                           Names
}

func (TurnRow) isRow() {}

// turnRowLess ignores Pool, which is set only in a snapshot.
func turnRowLess(a, b TurnRow) bool {
	return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value), cmp.Compare(a.Lane, b.Lane), cmp.Compare(a.Tenant, b.Tenant)) < 0
}

// TicketRow is what a waiter or a ready queue has from its turn at a key.
type TicketRow struct {
	// Key names the request key whose line has given the work a ticket, or is empty.
	Key string
	// Kept has the tokens that the ticket holds until Until, by bucket. Until is 0 if the ticket never had a hold.
	Kept  Amounts
	Until Instant
	// Issued is when the hold began. Yields means that it has been extended, and now applies only to lower lanes.
	Issued Instant
	Yields bool
	// Missed means that the work could not use its turn; see fair_missed.go.
	Missed bool
}

func (l *valueLine) row() TurnRow {
	return TurnRow{Key: l.name, Value: l.value, At: l.at, Tag: int64(l.served), Credits: l.shares.credits, Owed: l.shares.owed, Seq: uint64(l.shares.since)}
}

func (l *laneLine) row() TurnRow {
	return TurnRow{Key: l.line.name, Value: l.line.value, Lane: l.lane.name, Tag: l.floor, Seq: l.seq, At: l.pace.until, Bucket: l.pace.bucket}
}

func (t *turn) row() TurnRow {
	return TurnRow{Key: t.in.line.name, Value: t.in.line.value, Lane: t.in.lane.name, Tenant: t.tenant.id, Tag: t.tag, Seq: t.seq}
}

func (p *poolImage) exportTurns(yield func(Row) bool) bool {
	return exportAll(p.turns, yield, func(row TurnRow) TurnRow {
		row.Pool = p.name
		return row
	})
}

// restore adds a row. The lines are built from the rows when their work is indexed.
func (v *valueLines) restore(row TurnRow) error {
	row.Pool = ""
	v.rows.Load(row)
	return nil
}

// endRestore keeps the timers as they were stored.
func (v *valueLines) endRestore() {
	for _, l := range v.changed {
		l.changed = false
	}
	v.changed, v.emptied = nil, nil
}
