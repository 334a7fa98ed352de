package admission

import (
	"fmt"
	"slices"
)

// Extract returns a state that has only these pools, and serves them. Each must be sealed in the image, which
// shows that the old cluster had stopped serving it. Call State.Fork on the result before a cluster starts from
// it.
func (im *Image) Extract(pools []string) (*State, error) {
	for _, name := range pools {
		switch m := im.moves().of(name); {
		case m.Phase > MoveSealed:
			return nil, fmt.Errorf("pool %q was deleted after it moved to %s; use a backup from before `admitctl move finish`", name, m.To)
		case m.Phase < MoveSealed && !im.hasPool(name):
			return nil, fmt.Errorf("there is no pool %q; correct the name", name)
		case m.Phase < MoveSealed:
			return nil, fmt.Errorf("pool %q is not sealed, so two clusters would serve it; take the backup after `admitctl move seal`", name)
		}
	}
	f := poolFilter{pools: pools, tenants: map[uint64]bool{}}
	s, err := Restore(im.header, func(yield func(Row, error) bool) {
		for row := range im.Stream() {
			if row, ok := f.keep(row); ok && !yield(row, nil) {
				return
			}
		}
	})
	if err != nil {
		return nil, err
	}
	for _, name := range pools {
		s.setMove(PoolMove{Pool: name})
	}
	return s, nil
}

func (im *Image) moves() moveTable { return im.policy.Moves }

// poolFilter selects the snapshot rows of the pools that are being extracted. It must see the rows in the order of
// Image.Stream, because it learns from each TenantRow which later rows to keep.
type poolFilter struct {
	pools   []string
	tenants map[uint64]bool
}

func (f *poolFilter) has(pool string) bool { return slices.Contains(f.pools, pool) }

func (f *poolFilter) policy(p Policy) Policy {
	p.Pools = slices.DeleteFunc(slices.Clone(p.Pools), func(p PoolPolicy) bool { return !f.has(p.Name) })
	return p
}

func (f *poolFilter) keep(row Row) (Row, bool) {
	switch r := row.(type) {
	case PolicyRow:
		r.Policy, r.Draining = f.policy(r.Policy), f.policy(r.Draining)
		r.Moves = slices.DeleteFunc(slices.Clone(r.Moves), func(m PoolMove) bool { return !f.has(m.Pool) })
		return r, true
	case RevisionRow:
		r.Policy = f.policy(r.Policy)
		return r, true
	case PoolRow:
		return row, f.has(r.Name)
	case TenantRow:
		f.tenants[r.Num] = f.has(r.Pool)
		return row, f.has(r.Pool)
	case *JobRow:
		return row, f.tenants[r.Tenant]
	case FlowRow:
		return row, f.tenants[r.Tenant]
	case QueueRow:
		return row, f.tenants[r.Tenant]
	case PausedGroupRow:
		return row, f.tenants[r.Tenant]
	case EditionRow:
		return row, f.has(r.Pool)
	case PutRow:
		return row, f.has(r.Pool)
	case KeyRow:
		return row, f.has(r.Pool)
	case TurnRow:
		return row, f.has(r.Pool)
	case LayerRow:
		return row, f.has(r.Pool)
	case EndedRow:
		return row, f.has(r.Pool)
	case RequestRow:
		return row, f.has(r.Pool)
	case DoneRow:
		return row, f.has(r.Pool)
	case ReceiptRow:
		return row, f.has(r.Pool)
	case StreamRow:
		return row, f.has(r.Pool)
	case EventRow:
		return row, f.has(r.Pool)
	case ConsumerRow:
		return row, f.has(r.Pool)
	case OpenPauseRow:
		return row, f.has(r.Pool)
	case UsageDayRow:
		return row, f.has(r.Pool)
	case UsageRow:
		return row, f.has(r.Pool)
	case UsageResetRow:
		return row, f.has(r.Pool)
	case FinishedRow:
		return row, f.has(r.Pool)
	case PermitRow, PartRow, WaiterRow: // a sealed pool has none
		return row, false
	}
	return row, true // kept, so that Restore fails if an unhandled row belongs to another pool
}
