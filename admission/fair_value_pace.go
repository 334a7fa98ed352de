package admission

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission/internal/collection"
	"github.com/admitd/admit/admission/internal/limit"
)

// A value's tokens can come back many at once: in a sliding bucket, or by a refund. A source has only one ticket, so later
// work would take the rest before its worker has polled again. Keeping them all would waste them if that worker is slow.
// So while a lane's tickets hold tokens, it also withholds the rest, and lets go of them at the bucket's rate. It withholds
// them from lower lanes, and from its own tenants whose turns come after the next turn of a job that has such a ticket.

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
	rivals := in.aboveOthers() || (w.queue != nil && in.turns > 1)
	if !more || !rivals || in.pace.until > now {
		return
	}
	var pace linePace
	var fewest int64
	in.line.eachBucket(w, now, func(b *limit.Bucket) {
		free := in.line.free(b)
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

// aboveOthers reports whether a lower lane has work in the line, or any other while this one is owed.
func (l *laneLine) aboveOthers() bool {
	return slices.ContainsFunc(l.line.lanes, func(other *laneLine) bool { return other != l && l.goesBefore(other.lane.rank) })
}

// pacedUntil returns when the lanes that go before a rank stop withholding a bucket's tokens, or 0.
func (l *valueLine) pacedUntil(b *limit.Bucket, rank int) (until Instant) {
	for _, in := range l.lanes {
		if in.goesBefore(rank) && in.pace.bucket == b.Name() && in.kept[keptIn{b.Name(), false}] > 0 {
			until = max(until, in.pace.until)
		}
	}
	return until
}

// pacedFor is pacedUntil for work in the line, which its own lane may hold back too.
func (l *valueLine) pacedFor(w keyedWork, b *limit.Bucket) Instant {
	f := w.flow()
	v, in, until := &f.lane.pool.values, l.in(f.lane), l.pacedUntil(b, f.lane.rank)
	if in.pace.bucket == b.Name() && v.behindClaim(v.turns[turnID{in, f.tenant}]) {
		return max(until, in.pace.until)
	}
	return until
}

// behindClaim reports whether another tenant of the lane goes before t again, once a worker has claimed its job.
func (v *valueLines) behindClaim(t *turn) bool {
	first, ok := collection.AtOrAfter(v.claiming, t.in.front())
	return ok && turnLess(first, t)
}

// withheld returns the tokens that a pace with this end withholds at a time, besides those that tickets keep.
func withheld(b *limit.Bucket, until, at Instant) int64 {
	if until <= at || b.Rate() == 0 {
		return 0
	}
	return mulDiv(int64(until.Sub(at)), b.Rate(), int64(b.Numbers().Period), b.Capacity())
}

// pacedAt returns when work can take its charge beyond the kept and the withheld tokens, or when the pace ends.
func pacedAt(b *limit.Bucket, until Instant, kept int64, now Instant) Instant {
	if until <= now {
		return now
	}
	ready := func(at Instant) bool {
		return b.ReadyAt(b.Charge(), kept+withheld(b, until, at)) <= at
	}
	if ready(now) {
		return now
	}
	at := until
	for now+1 < at {
		if middle := now + (at-now)/2; ready(middle) {
			at = middle
		} else {
			now = middle
		}
	}
	return at
}
