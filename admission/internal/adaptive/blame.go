package adaptive

import "hash/fnv"

// Blame keeps tenants whose own calls fail from lowering the limit that they share with others.
type Blame struct {
	// Scores has a byte like State.Stress for each hash of a tenant. It is empty until the first signal.
	Scores string
	// Witness is the hash of the last healthy tenant that succeeded. It can outvote Shield more signals.
	Witness, Shield int64
}

const (
	scoreCount, maxScore = 64, 250
	// A witness scores at most healthyScore, and outvotes the tenants that score more than worseBy above it.
	healthyScore, worseBy = 60, 30
	// shieldSignals bounds how long a witness that has left can hide an outage.
	shieldSignals = 256
)

// excuses scores a call, and reports whether it is a signal that says more about its tenant than about the load. It is
// quicker to do so while starting: a few wrong cuts then would end the doubling, and leave a tiny limit to grow slowly.
func (b *Blame) excuses(c Call, starting bool) bool {
	if c.Tenant == "" {
		return false
	}
	h := fnv.New32a()
	h.Write([]byte(c.Tenant))
	i := int64(h.Sum32() % scoreCount)
	if c.Result == Success {
		if b.add(i, -1); b.score(i) <= healthyScore {
			b.Witness, b.Shield = i, shieldSignals
		}
		return false
	}
	margin := worseBy
	if starting {
		margin = signalStress
	}
	if b.add(i, signalStress); b.Shield == 0 || b.score(i) <= b.score(b.Witness)+margin {
		return false
	}
	b.Shield--
	return true
}

func (b *Blame) score(i int64) int {
	if i >= int64(len(b.Scores)) {
		return 0
	}
	return int(b.Scores[i])
}

func (b *Blame) add(i int64, n int) {
	if to := min(max(b.score(i)+n, 0), maxScore); to != b.score(i) {
		var all [scoreCount]byte
		copy(all[:], b.Scores)
		all[i] = byte(to)
		b.Scores = string(all[:])
	}
}
