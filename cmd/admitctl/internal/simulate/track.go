package simulate

import (
	"slices"
	"time"

	"github.com/admitd/admit/admission"
)

// This file tracks the limits that tenants share: which work takes from which POOL buckets, and which of those
// buckets may be delaying it.

// track is the part of a lane's work that takes from the same buckets. Streams share a track if they have the same
// category, counting only categories that a bucket or worker_categories names, and a cost of 0 in the same buckets
// (free).
type track struct {
	lane     *lane
	category string
	free     bucketSet
	// takes are the POOL buckets that its work takes from.
	takes bucketSet
	loads []*load
	planning
}

// bucketSet has bit i for a pool's i-th bucket.
type bucketSet [admission.MaxPoolBuckets / 64]uint64

func (s *bucketSet) add(i int)      { s[i/64] |= 1 << (i % 64) }
func (s *bucketSet) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }

// load is the work of one stream in one lane, from all of its tenants.
type load struct {
	stream  *Stream
	track   *track
	sources []*source
	// charges has the tokens that one job takes from each of the pool's buckets.
	charges []int64
	// queued counts its jobs that are due or wait.
	queued int64
	// away counts its jobs that the pool's limits shed, and that will retry later.
	away int64
	// stuck is true while the load's jobs cannot run, and delaying other work would not help: their lane yields, or
	// one of their POOL buckets is paused, blocked, or a window or one_shot bucket with too little left.
	stuck bool
}

// poolBucket is what is known of a POOL bucket.
type poolBucket struct {
	admission.BucketHealth
	// overspend is the largest amount by which a job's actual cost exceeds its estimate.
	overspend int64
	// scarceUntil is until when the engine may keep this bucket's tokens set aside for a poll that lacked them.
	scarceUntil admission.Instant
	// held is the tokens of a concurrent bucket that live permits hold. heldSeconds is its integral over time, up
	// to countedAt.
	held        int64
	heldSeconds float64
	countedAt   admission.Instant
}

// longestLease is how long tokens can stay set aside for a poll that lacked them.
const longestLease = time.Minute

// load returns the stream's work in the lane.
func (ln *lane) load(s *Stream) *load {
	l := ln.ledger
	if i := slices.IndexFunc(l.loads, func(d *load) bool { return d.stream == s && d.track.lane == ln }); i >= 0 {
		return l.loads[i]
	}
	d, own, u := &load{stream: s}, &track{lane: ln}, s.usage(s.keysOf(0))
	if l.policy.WorkerCategories.Has(s.Category) {
		own.category = s.Category
	}
	for i := range l.policy.Buckets {
		b := &l.policy.Buckets[i]
		estimate, settled := u.charge(b)
		d.charges = append(d.charges, estimate)
		l.buckets[i].overspend = max(l.buckets[i].overspend, settled-estimate)
		if b.Categories.Has(s.Category) {
			own.category = s.Category
		}
		if n, given := s.Costs.Get(b.Meter); given && n == 0 && !b.PerPermit && u.appliesTo(b) {
			own.free.add(i)
		}
		if estimate > 0 && b.Scope == admission.ScopePool {
			own.takes.add(i)
		}
	}
	if i := slices.IndexFunc(ln.tracks, func(tr *track) bool { return tr.category == own.category && tr.free == own.free }); i >= 0 {
		own = ln.tracks[i]
	} else {
		ln.tracks = append(ln.tracks, own)
	}
	d.track, own.loads, l.loads = own, append(own.loads, d), append(l.loads, d)
	return d
}

// observe updates the ledger from the pool's status after a log entry.
func (l *ledger) observe(h *admission.PoolHealth) {
	levels := h.Buckets
	for i := range l.policy.Buckets {
		if l.policy.Buckets[i].Scope == admission.ScopePool {
			l.buckets[i].BucketHealth, levels = levels[0], levels[1:]
		}
	}
	for k, row := range h.Lanes {
		if ln := l.lanes[k]; ln.yielding != row.Yielding {
			ln.yielding = row.Yielding
			ln.switches++
		}
	}
	for _, held := range h.Held {
		l.peaks[held.Reason] = max(l.peaks[held.Reason], held.Tenants)
	}
	if !l.run.audited() {
		return
	}
	for _, d := range l.loads {
		if stuck := d.refused(); stuck != d.stuck {
			d.stuck = stuck
			for _, s := range d.sources {
				s.want.tenant.settle()
			}
		}
	}
	l.findScarce()
}

// refused reports whether the load is stuck now; see load.stuck.
func (d *load) refused() bool {
	ln, r := d.track.lane, d.track.lane.ledger.run
	for i, n := range d.charges {
		b, level := &ln.ledger.policy.Buckets[i], &ln.ledger.buckets[i]
		paused := level.Paused && r.state.BucketPaused(r.now, ln.ledger.name, b.Name, ln.policy.Name)
		if d.track.takes.has(i) && (b.Blocked || paused || (b.Period == 0 && !b.Concurrent && ln.available(i) < n)) {
			return true
		}
	}
	return ln.yielding
}

// available returns the tokens of a POOL bucket that leave_tokens lets the lane take.
func (ln *lane) available(i int) int64 {
	return ln.ledger.buckets[i].Level - ln.leave(i)
}

// leave returns the lane's effective leave_tokens for the i-th bucket: the largest value among this lane and the
// lanes above it.
func (ln *lane) leave(i int) (n int64) {
	for _, above := range ln.ledger.lanes[:ln.rank+1] {
		n = max(n, above.policy.LeaveTokens[ln.ledger.policy.Buckets[i].Name])
	}
	return n
}

// reserve returns the most tokens of a POOL bucket that fairness.protect makes a tenant of the lane
// leave: half of what the lane may take, plus the most that the tenant can have overspent.
func (ln *lane) reserve(i int) int64 {
	l := ln.ledger
	b := &l.policy.Buckets[i]
	if !l.policy.Fairness.Protect || b.Refill == 0 {
		return 0
	}
	return (b.Capacity-ln.leave(i)+1)/2 + min(l.buckets[i].overspend, b.Capacity)*l.mostActive
}

// findScarce sets l.scarce to the POOL buckets that may be delaying work. Every other bucket has enough tokens,
// above all reserves, for the first entitled and the first borrowing job of every load.
func (l *ledger) findScarce() {
	l.scarce = bucketSet{}
	for i := range l.buckets {
		b := &l.buckets[i]
		spare, firsts, due := b.Level, int64(0), false
		for _, d := range l.loads {
			if ln := d.track.lane; d.track.takes.has(i) {
				spare, firsts = min(spare, ln.available(i)-ln.reserve(i)), firsts+classes*d.charges[i]
				due = due || d.stream.by == nil
			}
		}
		if (spare < firsts || b.Paused) && due {
			b.scarceUntil = l.run.now.Add(longestLease)
		}
		if spare < firsts || l.run.now < b.scarceUntil {
			l.scarce.add(i)
			l.everScarce.add(i)
		}
	}
}

// competesWith reports whether the other track takes from every bucket that may be delaying this track's work; see
// ledger.scarce. If not, a grant there may be legitimate while this track's work waits for a different bucket.
func (tr *track) competesWith(other *track) bool {
	for i, scarce := range tr.lane.ledger.scarce {
		if tr.takes[i]&scarce&^other.takes[i] != 0 {
			return false
		}
	}
	return true
}

// takesNarrow reports whether the track takes from a POOL bucket that other work may not need.
func (tr *track) takesNarrow() bool {
	for i, b := range tr.lane.ledger.policy.Buckets {
		if tr.takes.has(i) && (b.Categories != "" || b.Meter != "") {
			return true
		}
	}
	return false
}
