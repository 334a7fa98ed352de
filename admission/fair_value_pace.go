package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/limit"
)

// A value's tokens can come back many at once: in a sliding bucket, or by a refund. A source has only one ticket, so lower
// lanes would take the rest before its worker has polled again. Keeping them all would waste them if that worker is slow.
// So while a lane's tickets hold tokens, it also withholds the rest from lower lanes, and lets go of them at the bucket's rate.

// linePace is what a lane withholds: the tokens that a bucket's rate gives until a time. It is zero if there are none.
type linePace struct {
	bucket string
	until  Instant
}

// startPace runs when work gets a ticket with a hold. If more work is behind it, the lane withholds the free tokens of the
// bucket that has room for the fewest. A pace that runs is not extended, or large work in a lower lane could starve.
func (v *valueLines) startPace(t *turn, w keyedWork, now Instant) {
	in := t.in
	more := t.seat(w.flow(), w.source()).parked > 0 || (w.queue != nil && w.queue.counted > 1)
	if !more || in.pace.until > now || !in.aboveOthers() {
		return
	}
	var pace linePace
	var fewest int64
	in.line.eachBucket(w, now, func(b *limit.Bucket) {
		free := max(b.Available()-in.line.kept(b, 2*MaxLanes, false), 0)
		if room := free / b.Charge(); b.Rate() > 0 && (pace.bucket == "" || room < fewest) {
			length := mulDiv(int64(b.Numbers().Period), free, b.Rate(), int64(fillTime(b)))
			pace, fewest = linePace{b.Name(), now.Add(time.Duration(length))}, room
		}
	})
	v.setPace(in, pace)
}

func (v *valueLines) setPace(in *laneLine, to linePace) {
	if in.pace != to {
		in.pace = to
		v.rows.Set(in.row())
	}
}

// aboveOthers reports whether a lower lane has work in the line.
func (l *laneLine) aboveOthers() bool {
	return slices.ContainsFunc(l.line.lanes, func(other *laneLine) bool { return other.lane.rank > l.lane.rank })
}

// pacedUntil returns when the lanes above a rank stop withholding a bucket's tokens, or 0.
func (l *valueLine) pacedUntil(b *limit.Bucket, rank int) (until Instant) {
	for _, in := range l.lanes {
		if in.lane.rank < rank && in.pace.bucket == b.Name() && in.kept[keptIn{b.Name(), false}] > 0 {
			until = max(until, in.pace.until)
		}
	}
	return until
}

// withheld returns the tokens that work of a rank must leave at a time, besides those that tickets keep.
func (l *valueLine) withheld(b *limit.Bucket, rank int, at Instant) int64 {
	until := l.pacedUntil(b, rank)
	if until <= at || b.Rate() == 0 {
		return 0
	}
	return mulDiv(int64(until.Sub(at)), b.Rate(), int64(b.Numbers().Period), b.Capacity())
}

// pacedAt returns when work of a rank can take its charge beyond the kept and the withheld tokens, or when the pace ends.
func (l *valueLine) pacedAt(b *limit.Bucket, rank int, kept int64, now Instant) Instant {
	until := l.pacedUntil(b, rank)
	if until <= now {
		return now
	}
	ready := func(at Instant) bool {
		return b.ReadyAt(b.Charge(), kept+l.withheld(b, rank, at)) <= at
	}
	if ready(now) {
		return now
	}
	for now+1 < until {
		if middle := now + (until-now)/2; ready(middle) {
			until = middle
		} else {
			now = middle
		}
	}
	return until
}
