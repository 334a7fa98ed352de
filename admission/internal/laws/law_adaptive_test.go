package laws

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// An adaptive limit follows its backend's capacity. Background errors, a tenant that fails by itself and quiet hours do
// not wear it down, and urgent work still goes first.
func TestAdaptiveLimitFollowsOnlyLoad(t *testing.T) { checkLaw(t, 12, limitFollowsOnlyLoad) }

// restAtMin is how long a limit stays at 1 after a cut: 136 successes, one at a time.
const restAtMin = 136 * jobTime

// A healthy tenant's error ends slow start while another tenant's calls all fail. That costs one rest at the minimum.
func TestAnEarlyCutCostsOneRest(t *testing.T) {
	if err := newTrial(8613241676280794003, nil).check(limitFollowsOnlyLoad); err != nil {
		t.Error(err)
	}
}

func limitFollowsOnlyLoad(t *trial) (err error) {
	const capacity, settle, measure = 16, 2 * time.Minute, time.Minute
	scope := pick(t, admission.ScopePool, admission.ScopePool, admission.ScopeTenant, admission.ScopeKey)
	w := newBackendWorld(t, scope)
	bulk, urgent := w.addCaller("bulk", "app", low, "h", 3*capacity), w.addCaller("urgent", "app", high, "h", 2)
	urgent.mode = wait // a throttled job would wait for its own delay
	t.kind = "no errors"
	t.option("background errors", 2, func(*rand.Rand) { bulk.errors, urgent.errors, t.kind = 0.05, 0.05, "background errors" })
	if scope == admission.ScopePool {
		t.option("a failing tenant", 2, func(r *rand.Rand) {
			w.addCaller("failing", "failing", low, "h", capacity).errors, t.kind = pick(r, 0.5, 1), "a failing tenant"
		})
	}
	w.addDisturbances()
	r := w.start(capacity / 2)
	if t.kind == "a failing tenant" && bulk.errors > 0 { // the first cut may be a healthy tenant's, which is not retracted
		r.phase(restAtMin)
	}
	for _, r.capacity = range []int{capacity / 2, capacity} {
		r.phase(settle)
		got := r.phase(measure)
		use, refused := got.busy/float64(r.capacity)/measure.Seconds(), got.refused/(got.busy/jobTime.Seconds())
		if use < 0.8 || refused > 0.1 {
			err = errors.Join(err, fmt.Errorf("%.0f%% of a capacity of %d was used, and %.0f%% refused", 100*use, r.capacity, 100*refused))
		}
		// Each urgent job waits at most for the next call to end.
		if owed := float64(urgent.jobs) * measure.Seconds() / (jobTime.Seconds() * 1.5); got.done[urgent.name] < owed {
			err = errors.Join(err, fmt.Errorf("priority: %.0f urgent jobs were done, want at least %.0f", got.done[urgent.name], owed))
		}
	}
	return errors.Join(err, r.keepsItsLimitWhenQuiet(bulk))
}

// keepsItsLimitWhenQuiet lets the backlogs run out, and then makes one call every 10 s for two hours.
func (r *backendRun) keepsItsLimitWhenQuiet(c *caller) error {
	r.quiet = true
	for _, other := range r.callers {
		other.errors = min(other.errors, 0.05)
	}
	r.phase(time.Minute)
	before := r.limit(c)
	for range 720 {
		r.after(0, func() { r.submit(c) })
		r.phase(10 * time.Second)
	}
	if after := r.limit(c); after < 0.9*before {
		return fmt.Errorf("two quiet hours took the limit from %.0f to %.0f", before, after)
	}
	return nil
}

// Dead keys take few of the slots that they share with a healthy one, and a key with one bad job is not dead.
func TestDeadKeysHoldUpNobody(t *testing.T) { checkLaw(t, 12, deadKeysHoldUpNobody) }

func deadKeysHoldUpNobody(t *trial) (err error) {
	const settle, measure = 3 * time.Minute, 3 * time.Minute
	w := newBackendWorld(t, admission.ScopeKey)
	w.pool.MaxActive = slots
	healthy := w.addCaller("healthy", "app", pick(t, high, low), "healthy", 2*slots)
	t.option("a bad job", 2, func(*rand.Rand) {
		bad := w.addCaller("bad", "app", low, "healthy", 1)
		bad.mode, bad.errors = due, 1
	})
	tenant, failsAfter := pick(t, "app", "other"), pick(t, refusalTime, 10*time.Second)
	var dead []*caller
	for i := range slots {
		c := w.addCaller(fmt.Sprint("dead", i), tenant, pick(t, high, low), fmt.Sprint("dead", i), 4)
		c.errors, c.failsAfter, dead = 1, failsAfter, append(dead, c)
	}
	t.kind = fmt.Sprint("calls fail after ", failsAfter)
	w.addDisturbances()
	r := w.start(manySlots)
	r.phase(settle)
	got := r.phase(measure)
	// The pause has at least doubled with each probe so far, which leaves time for one more. Its job may be tried twice.
	const probes = 2
	for _, c := range dead {
		if got.calls[c.name] > probes {
			err = errors.Join(err, fmt.Errorf("%s got %.0f calls, want at most %d", c.name, got.calls[c.name], probes))
		}
	}
	owed := math.Floor(0.95 * slots * (measure - probes*failsAfter).Seconds() / jobTime.Seconds())
	if got.done[healthy.name] < owed {
		err = errors.Join(err, fmt.Errorf("%.0f healthy jobs were done, want at least %.0f", got.done[healthy.name], owed))
	}
	return err
}
