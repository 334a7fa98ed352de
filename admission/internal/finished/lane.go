package finished

import (
	"cmp"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
	"github.com/admitd/admit/admission/internal/slab"
)

// lane indexes the records of the jobs that ended in one lane.
type lane struct {
	name string
	// all has the oldest first. byTenant has each tenant's together, in the same order.
	all, byTenant index
	// counts has the bytes that are charged below feature level 11.
	counts occupancy.Ranking
}

// index remembers where it was last changed, because a campaign's next record often comes or goes beside its last.
type index struct {
	slab.Index
	added, removed slab.Cursor
}

func (x *index) add(key slab.Key, ref slab.Ref) { x.Add(&x.added, key, ref) }
func (x *index) remove(key slab.Key)            { x.Remove(&x.removed, key) }

// seek returns the place of a key, and the record that has it or 0. It changes nothing, so readers may call it.
func (x *index) seek(key slab.Key) (slab.Cursor, slab.Ref) {
	c := x.removed
	ref := x.Seek(&c, key)
	return c, ref
}

// atOrAfter returns the first record that is not before the key, or 0.
func (x *index) atOrAfter(key slab.Key) slab.Ref {
	c, _ := x.seek(key)
	return x.At(c)
}

// withSeq is the order of lane.all.
func (l *Log) withSeq(seq uint64) slab.Key {
	return func(ref slab.Ref) int { return cmp.Compare(l.record(ref).seq(), seq) }
}

// withTenant is the order of lane.byTenant. No scan goes on to the next tenant, so their numbers affect no result.
func (l *Log) withTenant(tenant uint32, seq uint64) slab.Key {
	return func(ref slab.Ref) int {
		_, its, rest := l.record(ref).name()
		return cmp.Or(cmp.Compare(its, tenant), cmp.Compare(rest.Uvarint(), seq))
	}
}

// oldestOf returns the oldest record of a tenant that has any in the lane.
func (l *Log) oldestOf(in *lane, tenant string) slab.Ref {
	return in.byTenant.atOrAfter(l.withTenant(l.tenants.Number(tenant), 0))
}

// nextToEvict returns the oldest record of a tenant that has the most. The lane must not be empty.
func (l *Log) nextToEvict(in *lane) slab.Ref {
	oldest := in.all.First()
	if tenant, most := in.counts.Largest(); in.counts.Held(l.tenantOf(oldest)) < most {
		return l.oldestOf(in, tenant)
	}
	return oldest
}

// countOlder counts up to limit records of at least that age.
func (l *Log) countOlder(in *lane, age time.Duration, now logtime.Instant, limit int) (n int) {
	for ref := range in.all.From(slab.Cursor{}) {
		if n >= limit || now.Sub(l.record(ref).at()) < age {
			break
		}
		n++
	}
	return n
}
