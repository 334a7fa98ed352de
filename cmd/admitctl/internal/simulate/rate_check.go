package simulate

import (
	"fmt"

	"github.com/admitd/admit/admission"
)

// rateCheck checks bucket_bound: no interval may spend more of a POOL bucket, or of a value that all tenants share, than its capacity plus the
// interval's refill. Each bucket is modeled as a leaky tank. Spent tokens fill it, it drains at the
// refill rate, and it must never exceed the capacity. The tank of a sliding bucket drops each token
// one period after it was spent, and that of a window bucket is emptied for each new window.
type rateCheck struct {
	tanks map[tankID]*tank
	// over describes the first overflow, or is empty. spent counts the calls to ledger.spend.
	over  string
	spent int64
	// fullest is the highest ratio of any tank's level to its capacity.
	fullest float64
}

// tankID names a bucket by its index, and a value of it if it has all_tenants.
type tankID struct {
	bucket int
	value  string
}

type tank struct {
	level float64
	at    admission.Instant
	// For a bucket with a window, opened is when the tank was last emptied, and windowEnd is when that
	// window ends.
	opened    admission.Instant
	windowEnd admission.Wall
	// inSpan has a sliding bucket's spending within the last period, oldest first.
	inSpan []spending
}

type spending struct {
	at     admission.Instant
	tokens int64
}

// sharedByTenants reports whether bucket_bound covers the bucket.
func sharedByTenants(b *admission.BucketPolicy) bool {
	return b.Scope == admission.ScopePool || b.AllTenants
}

// tank returns the tank of the i-th bucket for a request with these keys.
func (l *ledger) tank(i int, keys admission.Keys) *tank {
	id := tankID{bucket: i}
	id.value, _ = keys.Get(l.policy.Buckets[i].Key)
	if l.spans.tanks[id] == nil {
		l.spans.tanks[id] = &tank{}
	}
	return l.spans.tanks[id]
}

// slack is the tolerance for floating-point rounding in a tank's level.
const slack = 1e-6

// spend adds spent tokens to the i-th bucket's tank, and records an overflow.
func (l *ledger) spend(i int, keys admission.Keys, tokens int64) {
	b, t, now := &l.policy.Buckets[i], l.tank(i, keys), l.run.now
	switch {
	case b.Sliding:
		for ; len(t.inSpan) > 0 && now.Sub(t.inSpan[0].at) >= b.Period; t.inSpan = t.inSpan[1:] {
			t.level -= float64(t.inSpan[0].tokens)
		}
		t.inSpan = append(t.inSpan, spending{now, tokens})
	case b.Period > 0:
		t.level = max(0, t.level-float64(b.Refill)*float64(now.Sub(t.at))/float64(b.Period))
	case b.Calendar.Window == 0: // one_shot or concurrent: time brings nothing back
	case l.run.wall() >= t.windowEnd:
		t.level, t.opened, t.windowEnd = 0, now, windowEnd(b.Calendar, l.run.wall())
	}
	t.level += float64(tokens)
	t.at = now
	l.spans.spent++
	l.spans.fullest = max(l.spans.fullest, t.level/float64(b.Capacity))
	if t.level > float64(b.Capacity)+slack && l.spans.over == "" {
		l.spans.over = fmt.Sprintf("bucket %s had %.2f tokens spent beyond what it could give by %s", b.Name, t.level-float64(b.Capacity), short(now))
	}
}

// unspend removes refunded tokens from the tank of a window, one_shot or concurrent bucket, unless the
// tank has been emptied since they were spent.
func (l *ledger) unspend(i int, keys admission.Keys, tokens int64, spentAt admission.Instant) {
	t := l.tank(i, keys)
	if spentAt >= t.opened {
		t.level -= float64(tokens)
	}
}

// bucketBound returns the verdict of bucket_bound over all pools.
func bucketBound(r *run) verdict {
	v, fullest := verdict{}, 0.0
	for _, l := range r.ledgers {
		v.cases += l.spans.spent
		fullest = max(fullest, l.spans.fullest)
		if v.breach == "" {
			v.breach = l.spans.over
		}
	}
	v.held = fmt.Sprintf("at most %.4f of the bound", fullest)
	return v
}
