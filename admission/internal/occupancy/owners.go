package occupancy

import (
	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/slab"
)

// Owners numbers the tenants of a table of packed rows, so that a row need not repeat the name, and sums each tenant's
// bytes. No decision may read a number. The zero Owners is empty.
type Owners struct {
	Names
	held  collection.Map[string, numbered]
	bytes int64
}

// Names has the tenant of each number.
type Names struct{ table slab.Table[string] }

// Name returns the tenant with a number that is in use.
func (n *Names) Name(number uint32) string { return *n.table.At(number) }

type numbered struct {
	number uint32
	bytes  int64
}

func nameBytes(tenant string) int64 { return ownerBytes + TextBytes(tenant) }

// Number returns a tenant's number, or 0 if it has no rows.
func (o *Owners) Number(tenant string) uint32 { return o.held.Get(tenant).number }

// Charge adds to a tenant's bytes, and returns its number. The number is free again once the bytes are back at 0.
func (o *Owners) Charge(tenant string, bytes int64) uint32 {
	held := o.held.Get(tenant)
	if held.number == 0 {
		held.number = o.table.Add(tenant)
		o.bytes += nameBytes(tenant)
	}
	o.bytes += bytes
	if held.bytes += bytes; held.bytes == 0 {
		o.held.Delete(tenant)
		o.table.Remove(held.number)
		o.bytes -= nameBytes(tenant)
	} else {
		o.held.Set(o.Name(held.number), held) // the map would otherwise keep a second copy of the name
	}
	return held.number
}

// Bytes returns the size of an owner's rows, with the tenants' names.
func (o *Owners) Bytes(of Owner) int64 {
	if of.All {
		return o.bytes
	}
	if held := o.held.Get(of.Tenant); held.number != 0 {
		return held.bytes + nameBytes(of.Tenant)
	}
	return 0
}

// Snapshot returns a copy of the names, which any goroutine may read.
func (o *Owners) Snapshot() Names { return Names{o.table.Snapshot()} }

// Overhead returns the part of Size that the table spends on tenants, and not on their rows.
func (t *Table) Overhead(of Owner) int64 {
	if of.All {
		return int64(t.held.Len()) * ownerBytes
	}
	return min(t.Held(of.Tenant), 1) * ownerBytes
}

// Overhead is as for a Table.
func (r *Ranking) Overhead(of Owner) int64 {
	if of.All {
		return int64(r.holders.Len()) * ownerBytes
	}
	return min(r.Held(of.Tenant), 1) * ownerBytes
}
