package admission

import (
	"fmt"
	"hash/fnv"
	"iter"
	"slices"
	"time"
)

// Image is the state at one index, for as long as anybody holds it: copies of
// the trees, made without copying a row. It may be read from any goroutine.
type Image struct {
	header  Header
	policy  PolicyRow
	past    []RevisionRow
	pools   []PoolRow
	keys    []keyImage
	streams []streamImage
	rows
}

// Header is what an Image knows beside its rows.
type Header struct {
	Index       uint64
	T           Instant
	W           Wall
	LeaseOffset time.Duration
	Epoch       uint16
	// Grants and Seq are the counters behind fences and places in line; Pools is
	// the last number given to a pool.
	Grants int64
	Seq    uint64
	Pools  uint32
	// Revision and AppliedAt are those of the policy.
	Revision  int64
	AppliedAt Wall
	// FeatureLevel 0 means Level1.
	FeatureLevel FeatureLevel
}

// Snapshot returns the state as it is. Rows that the image shares with the state
// are copied by the state when it next writes them.
func (s *State) Snapshot() *Image {
	im := &Image{
		header: Header{
			Index: s.index, T: s.t, W: s.w, LeaseOffset: s.leaseOffset, Epoch: s.epoch,
			Grants: s.grants, Seq: s.seq, Pools: s.pools.nums, Revision: s.revision, AppliedAt: s.appliedAt,
			FeatureLevel: s.featureLevel,
		},
		policy: PolicyRow{s.policy, s.draining, s.appliedBy},
		past:   s.past,
		rows:   s.rows.copy(),
	}
	for _, p := range s.pools.list {
		im.pools = append(im.pools, p.row())
		if p.stream != nil {
			im.streams = append(im.streams, p.stream.image(p.name))
		}
		for _, b := range p.keyed {
			im.keys = append(im.keys, keyImage{p.name, b.name, lazyCopy(b.rows)})
		}
	}
	s.version++
	return im
}

// Header returns what the image knows beside its rows.
func (im *Image) Header() Header { return im.header }

// Rows returns the image's rows in the order that Restore needs: the policy, those
// before it, then pools, put rows, keys, tenants, paused groups, demands, queues, entries, permits, parts of
// permits, layers, waiters, released permits, requests, jobs done, receipts, each sorted by key,
// and last the event streams.
func (im *Image) Rows() iter.Seq[Row] {
	return im.rowsWith(func(i entryItem) Row { return i.export() })
}

// Stream is Rows for who keeps none of them: an entry comes as an *EntryRow that the next
// one overwrites. Millions of entries would else leave as much garbage as the state has bytes.
func (im *Image) Stream() iter.Seq[Row] {
	var row EntryRow
	return im.rowsWith(func(i entryItem) Row {
		row = i.export()
		return &row
	})
}

// Len returns the number of rows.
func (im *Image) Len() int64 {
	keys := 0
	for _, k := range im.keys {
		keys += k.rows.Len()
	}
	streams := 0
	for _, st := range im.streams {
		streams += st.len()
	}
	return int64(1 + keys + streams + len(im.past) + len(im.pools) + im.puts.Len() + im.tenants.Len() + im.pausedGroups.Len() +
		im.demands.Len() + im.dueQueues.Len() + im.entries.Len() + im.permits.Len() + im.parts.Len() + im.layers.Len() +
		im.waiters.Len() + im.ended.Len() + im.requests.Len() + im.dones.Len() + im.receipts.Len())
}

func (im *Image) rowsWith(entry func(entryItem) Row) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		_ = yield(im.policy) &&
			all(im.past, yield) &&
			all(im.pools, yield) &&
			exportAll(im.puts, yield, (*putRow).export) &&
			!slices.ContainsFunc(im.keys, func(k keyImage) bool { return !exportAll(k.rows, yield, k.export) }) &&
			exportAll(im.tenants, yield, tenantItem.export) &&
			exportAll(im.pausedGroups, yield, pausedGroup.export) &&
			exportAll(im.demands, yield, demandItem.export) &&
			exportAll(im.dueQueues, yield, queueItem.export) &&
			exportAll(im.entries, yield, entry) &&
			exportAll(im.permits, yield, permitItem.export) &&
			exportAll(im.parts, yield, partItem.export) &&
			exportAll(im.layers, yield, layer.export) &&
			exportAll(im.waiters, yield, (*waiterRow).export) &&
			exportAll(im.ended, yield, endedItem.export) &&
			exportAll(im.requests, yield, requestItem.export) &&
			exportAll(im.dones, yield, (*doneRow).export) &&
			exportAll(im.receipts, yield, (*receipt).export) &&
			!slices.ContainsFunc(im.streams, func(st streamImage) bool { return !st.export(yield) })
	}
}

func all[R Row](rows []R, yield func(Row) bool) bool {
	for _, r := range rows {
		if !yield(r) {
			return false
		}
	}
	return true
}

// exportAll yields every row of a tree, and says whether to go on.
func exportAll[T any, R Row](tree ordered[T], yield func(Row) bool, export func(T) R) bool {
	more := true
	scan(tree, func(item T) bool {
		more = yield(export(item))
		return more
	})
	return more
}

// Digest names the image's content: two states that would answer alike have the
// same.
func (im *Image) Digest() uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%+v\n", im.header)
	for row := range im.Rows() {
		switch row := row.(type) {
		case PolicyRow:
			row.Policy.describe(h)
			fmt.Fprintln(h, "draining")
			row.Draining.describe(h)
			fmt.Fprint(h, row.AppliedBy)
		case RevisionRow:
			fmt.Fprintf(h, "%d %d %s", row.Revision, row.AppliedAt, row.AppliedBy)
			row.Policy.describe(h)
		case PutRow:
			fmt.Fprintf(h, "%T %s ", row, row.Pool)
			row.Tenant.describe(h)
		default:
			fmt.Fprintf(h, "%T %+v\n", row, row)
		}
	}
	return h.Sum64()
}
