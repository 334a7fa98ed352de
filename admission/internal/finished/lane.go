package finished

import (
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/logtime"
	"github.com/admitd/admit/admission/internal/occupancy"
)

// lane indexes the records of the jobs that ended in one lane.
type lane struct {
	name string
	// all has the newest first.
	all        collection.Tree[item]
	lastInsert collection.Hint
	byTenant   tenantIndex
	counts     occupancy.Ranking
}

// item repeats a record's Seq, so that a search reads no record.
type item struct {
	seq uint64
	*record
}

func newer(a, b item) bool { return a.seq > b.seq }

func (in *lane) add(r *record) {
	in.all.SetHint(item{r.Seq, r}, &in.lastInsert)
	in.byTenant.add(r)
	in.counts.Charge(r.Tenant, 1, r.bytes())
}

func (in *lane) remove(r *record) {
	in.all.Delete(item{seq: r.Seq})
	in.byTenant.remove(r)
	in.counts.Charge(r.Tenant, -1, r.bytes())
}

// nextToEvict returns the oldest record of a tenant that has the most. The lane must not be empty.
func (in *lane) nextToEvict() *record {
	oldest, _ := in.all.Max()
	if tenant, most := in.counts.Largest(); in.counts.Held(oldest.Tenant) < most {
		return in.byTenant.oldest.Get(tenant)
	}
	return oldest.record
}

// countOlder counts up to limit records of at least that age.
func (in *lane) countOlder(age time.Duration, now logtime.Instant, limit int) (n int) {
	j, ok := in.all.Max()
	for ; ok && n < limit && now.Sub(j.At) >= age; n++ {
		j, ok = collection.AtOrBefore(in.all, item{seq: j.seq + 1})
	}
	return n
}
