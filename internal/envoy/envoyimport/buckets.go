package envoyimport

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/admission"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// assignBuckets gives each limit a bucket. Rules with equal limits can share one, since
// each has its own counts in it. They would also share its table of values, so a rule
// that can fill the table gets its own bucket while the pool has room.
func (m *importer) assignBuckets() {
	used, filled := names{}, map[string]bool{}
	var crowded []limitRule
	for _, r := range m.limited {
		if r.Unlimited {
			continue
		}
		name := r.bucketName()
		if !used[name] {
			if len(m.pool.Buckets) == admission.MaxBuckets {
				m.lose(r.limit.at, "a pool has at most %d different limits: this one will not be enforced", admission.MaxBuckets)
				r.Unlimited, r.Shadow = true, false
				continue
			}
			m.pool.Buckets = append(m.pool.Buckets, r.limit.bucket(used.like(name)))
		}
		r.Buckets, r.Overdraw = []string{name}, r.limit.requests > 0
		if r.limit.requests > 0 && slices.ContainsFunc(r.Entries, countsEachValue) {
			if filled[name] {
				crowded = append(crowded, r)
			}
			filled[name] = true
		}
	}
	for _, r := range crowded[:min(len(crowded), admission.MaxBuckets-len(m.pool.Buckets))] {
		r.Buckets[0] = used.like(r.Buckets[0])
		m.pool.Buckets = append(m.pool.Buckets, r.limit.bucket(r.Buckets[0]))
	}
}

func countsEachValue(e *admitv1.EnvoyEntry) bool {
	return strings.Contains(e.GetValue(), "*") && !e.GetShared()
}

// bucketName is the same for rules that may share a bucket.
func (r limitRule) bucketName() string {
	if r.limit.requests == 0 {
		return "nothing"
	}
	name := fmt.Sprintf("%d-per-%s", r.limit.requests, r.limit.unit)
	if r.Shadow {
		name += "-shadow"
	}
	return name
}

func (l *limit) bucket(name string) *admitv1.Bucket {
	if l.requests == 0 {
		return &admitv1.Bucket{Name: name, Scope: admitv1.Bucket_POOL, Blocked: true}
	}
	return &admitv1.Bucket{
		Name: name, Scope: admitv1.Bucket_KEY, Key: "descriptor",
		Capacity: &l.requests, Refill: &l.requests, Period: durationpb.New(time.Duration(units[l.unit]) * time.Second),
	}
}
