package adaptive

import (
	"hash/fnv"
	"time"

	"github.com/admitd/admit/admission/internal/logtime"
)

// Blame keeps tenants whose own calls fail from lowering the limit that they share with others. While the healthy
// tenants succeed, the limit follows their calls alone.
type Blame struct {
	// Scores has a byte like State.Stress for each hash of a tenant. It is empty until the first signal.
	Scores string
	// Trust is the opposite of a score, for all healthy tenants together: one that calls rarely keeps a low score even
	// in an overload. It excuses the others while it is positive, before TrustUntil.
	Trust      int64
	TrustUntil logtime.Instant
	// FirstCut is 1 plus the hash of the tenant whose signal ended the doubling. It is 0 before that, and cutSettled
	// once that tenant has recovered or the cut was retracted.
	FirstCut int64
}

const (
	scoreCount, healthyScore, maxScore = 64, 50, 250
	// A tenant spends all trust on its way out of health, so it takes another's success to excuse it.
	maxTrust = healthyScore
	// Trust outlasts a success by trustCalls times its length, and at least by trustTime. That bounds how long tenants
	// that have left can hide an outage.
	trustCalls, trustTime = 4, 10 * time.Second
	// It takes retractTrust to retract a cut.
	retractTrust = 8
	cutSettled   = -1
)

func tenantHash(tenant string) int64 {
	h := fnv.New32a()
	h.Write([]byte(tenant))
	return int64(h.Sum32() % scoreCount)
}

// excuses scores a call, and reports whether to ignore it. That goes for successes too, which would otherwise offset
// the signals of the few calls that count.
func (b *Blame) excuses(c Call) bool {
	if c.Tenant == "" {
		return false
	}
	i, stress := tenantHash(c.Tenant), signalStress
	if c.Result == Success {
		stress = -1
	}
	healthy := b.score(i) <= healthyScore // before the call, so that its result does not choose the sample
	if b.add(i, stress); b.score(i) == 0 && b.FirstCut == i+1 {
		b.FirstCut = cutSettled
	}
	if !healthy {
		return b.Trust > 0 && c.At < b.TrustUntil
	}
	if b.Trust = min(max(b.Trust-int64(stress), 0), maxTrust); c.Result == Success {
		b.TrustUntil = max(b.TrustUntil, c.At.Add(max(trustCalls*c.Held, trustTime)))
	}
	return false
}

// noteFirstCut records the signal that ends the doubling.
func (b *Blame) noteFirstCut(c Call) {
	if c.Tenant != "" && b.FirstCut == 0 {
		b.FirstCut = tenantHash(c.Tenant) + 1
	}
}

// retracts reports, once, that an excused signal shows the first cut to have been its tenant's own fault. Failures are
// quick, so they can end the doubling before any healthy call has ended, and leave a tiny limit to grow slowly.
func (b *Blame) retracts(c Call) bool {
	if c.Result == Success || b.FirstCut != tenantHash(c.Tenant)+1 || b.Trust < retractTrust {
		return false
	}
	b.FirstCut = cutSettled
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
