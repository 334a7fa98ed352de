package reference

import (
	"time"

	"github.com/admitd/admit/admission"
)

// pausedBy is what a 429 of the permit pauses in the i-th bucket: the bucket, or only a stand-in for its lane.
func (p *naivePermit) pausedBy(i int) *naiveBucket {
	b, lane := p.bucket(i), p.pool.lane(p.lane)
	if p.pool.policy.Buckets[i].Scope != admission.ScopePool || p.pool.rank(p.lane) == 0 {
		return b
	}
	if b.byLane[lane] == nil {
		b.byLane[lane] = newNaiveBucket()
	}
	return b.byLane[lane]
}

// downTo are a lane and those above it.
func (p *naivePool) downTo(lane string) []*naiveLane { return p.lanes[:p.rank(lane)+1] }

// lanePause is what is left of the longest pause of some lanes.
func (b *naiveBucket) lanePause(lanes []*naiveLane, at admission.Instant) (left time.Duration) {
	for _, l := range lanes {
		if own := b.byLane[l]; own != nil {
			left = max(left, own.pausedUntil.Sub(at))
		}
	}
	return left
}

func (b *naiveBucket) endBackoff(lanes []*naiveLane) {
	b.throttles = 0
	for _, l := range lanes {
		if own := b.byLane[l]; own != nil {
			own.throttles = 0
		}
	}
}

// afterPause is a wait that lasts at least as long as a pause.
func afterPause(wait, pause time.Duration) time.Duration {
	if wait == admission.Absent {
		return wait
	}
	return max(wait, pause)
}
