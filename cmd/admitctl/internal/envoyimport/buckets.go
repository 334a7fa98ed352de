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

// assignBuckets gives each enforced limit a bucket. Rules with equal limits can share one, since each has its own
// counts in it. But a KEY bucket tracks a limited number of values, and a rule that counts each value of a wildcard
// could use them all up. So such a rule gets its own bucket while the pool has room. That bucket is named after the
// rule, which keeps the counts when the limit or other rules change.
func (m *importer) assignBuckets() {
	var enforced []limitRule
	sharing, used := map[string]int{}, names{}
	for _, r := range m.limited {
		switch name := r.bucketName(); {
		case r.Unlimited:
		case sharing[name] == 0 && len(sharing) == admission.MaxPoolBuckets:
			m.lose(r.limit.at, "a pool has at most %d different limits: this one will not be enforced", admission.MaxPoolBuckets)
			r.Unlimited, r.Shadow = true, false
		default:
			sharing[name]++
			used[name] = true
			enforced = append(enforced, r)
		}
	}
	room := admission.MaxPoolBuckets - len(sharing)
	for _, r := range enforced {
		name := r.bucketName()
		if alone := sharing[name] == 1; r.limit.requests > 0 && slices.ContainsFunc(r.Entries, countsEachValue) && (alone || room > 0) {
			sharing[name]--
			if !alone {
				room--
			}
			name = used.uniqueName(r.Name, r.Name)
		}
		if !slices.ContainsFunc(m.pool.Buckets, func(b *admitv1.Bucket) bool { return b.Name == name }) {
			m.pool.Buckets = append(m.pool.Buckets, r.limit.bucket(name))
		}
		r.Buckets, r.Overdraw = []string{name}, r.limit.requests > 0
	}
}

func countsEachValue(e *admitv1.EnvoyEntry) bool {
	return strings.Contains(e.GetValue(), "*") && !e.GetShared()
}

// bucketName returns a name derived from the limit, so that rules that may share a bucket get the
// same name.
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
