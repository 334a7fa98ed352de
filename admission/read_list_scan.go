package admission

import (
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/collection"
)

// scanJobs visits the pool's jobs that have a key prefix, from a cursor on, until visit returns false. A non-empty
// tenant restricts it to that tenant. It seeks past other keys, and past the tenants of other pools.
func (im *Image) scanJobs(p *poolImage, tenantID, prefix string, from jobName, visit func(*jobView) bool) {
	last := uint64(math.MaxUint64)
	if tenantID != "" {
		t, ok := p.named.Get(&tenant{id: tenantID})
		if !ok {
			return
		}
		last = t.num
		if from.tenant < last {
			from = jobName{tenant: last}
		}
	}
	foreign := foreignTenants{pool: p}
	for seek := true; seek; {
		seek = false
		for v := range im.jobs.from(from) {
			switch t := v.tenant; {
			case t.num > last:
			case t.pool.num != p.num:
				from, seek = jobName{tenant: foreign.skip(t.num)}, true
			case v.keyBefore(prefix):
				from, seek = jobName{tenant: t.num, key: prefix}, true
			case !v.keyBegins(prefix):
				from, seek = jobName{tenant: t.num + 1}, true
			case visit(v):
				continue
			}
			break
		}
	}
}

// foreignTenants takes a scan of one pool past the tenants of the others. Jobs are ordered by their tenants' numbers,
// which all pools share.
//
// It skips them one at a time until it has met as many as the pool has tenants. Then it sorts the pool's numbers, and
// jumps between those. So a page of a large pool sorts nothing, and a small pool's scan does not grow with the others.
type foreignTenants struct {
	pool    *poolImage
	skipped int
	own     []uint64
}

// skip returns the number at which to go on after a tenant of another pool.
func (f *foreignTenants) skip(num uint64) uint64 {
	f.skipped++
	if f.skipped <= f.pool.named.Len() {
		return num + 1
	}
	if f.own == nil {
		f.own = []uint64{math.MaxUint64} // after every job
		collection.Scan(f.pool.named, func(t *tenant) bool {
			f.own = append(f.own, t.num)
			return true
		})
		slices.Sort(f.own)
	}
	next, _ := slices.BinarySearch(f.own, num)
	return f.own[next]
}
