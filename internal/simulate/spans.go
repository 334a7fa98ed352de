package simulate

import (
	"fmt"

	"github.com/admitd/admit/admission"
)

// spans is the law of buckets, by what was spent: in any span no more of a POOL bucket
// than its capacity and what is refilled in it. It is kept as a tank that each token
// fills, and that empties at the rate of the refill: it must not run over. The tank of a
// sliding bucket loses each token one period after it was spent.
type spans struct {
	tanks []tank
	// over is the first time it did, spent how often something was spent.
	over  string
	spent int64
	// fullest is the greatest part of a capacity that a tank was full.
	fullest float64
}

type tank struct {
	level float64
	at    admission.Instant
	// opened is when the tank of a bucket with a window was emptied, and windowEnd when it is next.
	opened    admission.Instant
	windowEnd admission.Wall
	// inSpan is what makes up the level of a sliding bucket, oldest first.
	inSpan []spending
}

type spending struct {
	at     admission.Instant
	tokens int64
}

func newSpans(buckets int) spans { return spans{tanks: make([]tank, buckets)} }

// slack is for the rounding of the tanks' numbers.
const slack = 1e-6

// spend books tokens of the i-th bucket.
func (l *ledger) spend(i int, tokens int64) {
	b, t, now := &l.policy.Buckets[i], &l.spans.tanks[i], l.run.now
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

// unspend takes back tokens of a window, one_shot or concurrent bucket, unless their window has ended.
func (l *ledger) unspend(i int, tokens int64, spentAt admission.Instant) {
	if t := &l.spans.tanks[i]; spentAt >= t.opened {
		t.level -= float64(tokens)
	}
}

// bucketBound tells how it went with all buckets.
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
