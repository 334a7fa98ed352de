package finished

import (
	"cmp"
	"math"
	"slices"

	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/slab"
)

// Filter selects records. Its zero fields select all.
type Filter struct {
	Tenant, Key, KeyPrefix string
	// Before is the Seq of the last record of the previous page.
	Before uint64
}

// scanLimit bounds the records of one lane that a List examines. No index is sorted by key, so a prefix needs a scan.
const scanLimit = 10_000

// List returns up to limit records, newest first. It unpacks only those. If it stopped at scanLimit, resume is the
// Filter.Before that continues the scan, and otherwise 0.
func (l *Log) List(f Filter, limit int, now logtime.Instant) (jobs []*Job, resume uint64) {
	f.Before = cmp.Or(f.Before, math.MaxUint64)
	newest := page{limit: limit}
	if f.Key != "" {
		for ref := range l.ofKey(f.Key, f.Tenant) {
			if r := l.record(ref); r.seq() < f.Before && !l.tooOld(ref, now) && r.keyBegins(f.KeyPrefix) {
				newest.offer(r.seq(), ref)
			}
		}
	} else {
		for _, in := range l.lanes {
			resume = max(resume, l.offerLane(&newest, in, f, now))
		}
	}
	newest.cut()
	for _, found := range newest.items {
		if found.seq < resume { // another lane may have a newer match that was not examined
			break
		}
		j, _ := l.unpack(found.ref)
		jobs = append(jobs, &j)
	}
	return jobs, resume
}

// offerLane offers a whole page of a lane's records, because any one lane may have all the newest. If it stops at
// scanLimit, it returns the Seq of the last record that it examined.
func (l *Log) offerLane(to *page, in *lane, f Filter, now logtime.Instant) (stoppedAt uint64) {
	x, key, number := &in.all, l.withSeq(f.Before), l.tenants.Number(f.Tenant)
	if f.Tenant != "" {
		x, key = &in.byTenant, l.withTenant(number, f.Before)
	}
	end, _ := x.seek(key)
	offered, skipped := 0, 0
	for ref := range x.Before(end) {
		r := l.record(ref)
		if offered == to.limit || l.tooOld(ref, now) || f.Tenant != "" && r.tenant() != number {
			break
		}
		if r.keyBegins(f.KeyPrefix) {
			to.offer(r.seq(), ref)
			offered++
		} else {
			skipped++
		}
		if skipped > 0 && offered+skipped >= scanLimit {
			return r.seq()
		}
	}
	return 0
}

// Horizon says how far back a tenant's records go in one lane.
type Horizon struct {
	Lane string
	// Since is when the job of the oldest record ended. No later record has been dropped, except for one of the same key.
	Since logtime.Wall
}

// Horizons returns one for each lane that has a record of the tenant, by name. One time for all lanes could mislead:
// each evicts by itself, and Evict empties a tenant's lowest lane before it touches the next.
func (l *Log) Horizons(tenant string, now logtime.Instant) (all []Horizon) {
	number := l.tenants.Number(tenant)
	for _, in := range l.lanes {
		oldest := in.byTenant.atOrAfter(func(ref slab.Ref) int {
			if its := l.record(ref).tenant(); its < number || its == number && l.tooOld(ref, now) {
				return -1
			}
			return 1
		})
		if oldest != 0 && l.record(oldest).tenant() == number {
			j, _ := l.unpack(oldest)
			all = append(all, Horizon{in.name, j.FinishedAt})
		}
	}
	return all
}

// page keeps the newest of the records that it is offered.
type page struct {
	limit int
	items []pageItem
	// floor is the Seq below which no record can get into the page any more.
	floor uint64
}

type pageItem struct {
	seq uint64
	ref slab.Ref
}

func (p *page) offer(seq uint64, ref slab.Ref) {
	if seq < p.floor {
		return
	}
	if p.items = append(p.items, pageItem{seq, ref}); len(p.items) > 2*p.limit {
		p.cut()
	}
}

// cut sorts the items, and drops those beyond the limit.
func (p *page) cut() {
	slices.SortFunc(p.items, func(a, b pageItem) int { return cmp.Compare(b.seq, a.seq) })
	if len(p.items) > p.limit {
		p.items, p.floor = p.items[:p.limit], p.items[p.limit].seq
	}
}
