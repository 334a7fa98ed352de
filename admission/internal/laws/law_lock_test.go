package laws

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// drawLockWorld returns a world whose scarce resource is a lock that two streams of one tenant share.
func drawLockWorld(t *trial, lanes [2]string, modes [2][]mode) *world {
	w := emptyWorld(t)
	w.pool.LockMaxActive, w.pool.MaxActive = pick[int64](t, 1, 1, 2), manySlots
	for i, name := range []string{"first", "second"} {
		s := w.addStream(name, lanes[i], modes[i], smallSizes)
		s.tenant, s.lock, s.keyed, s.work = "ann", "shared", true, time.Second
	}
	t.option("ordered", 3, func(*rand.Rand) { w.streams[0].ordered = w.pool.LockMaxActive == 1 })
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	t.option("stop at dead letters", 3, func(*rand.Rand) { w.pool.StopAtDeadLetter = w.streams[0].outcome != admission.OutcomeFailed })
	w.noteWorld()
	t.kind = fmt.Sprintf("a lock, %s against %s", w.streams[0].mode, w.streams[1].mode)
	return w
}

// lockSupply is how long the lock can be held after the warm-up.
func (w *world) lockSupply() float64 { return float64(w.pool.LockMaxActive) * measured.Seconds() }

// noStarvationAtLock is noStarvationWithinTenant for a lock. It also checks that the lock is neither idle nor exceeded.
func noStarvationAtLock(t *trial) error {
	lane := pick(t, high, low)
	w := drawLockWorld(t, [2]string{lane, lane}, [2][]mode{queuedModes, {wait, due, try}})
	served := w.play()
	t.note("served  %v", served)
	if total, most := served["first"]+served["second"], w.lockSupply(); total > most+float64(w.pool.LockMaxActive) || total < 0.95*most {
		return fmt.Errorf("the lock was held for %.0f s of %.0f", total, most)
	}
	for i, s := range w.streams {
		if owed := w.lockSupply()/(1+2*float64(w.backlogOf(w.streams[1-i]))) - turns; s.queued() && served[s.name] < owed {
			return fmt.Errorf("%s got %.0f, and is owed at least %.0f", s.name, served[s.name], owed)
		}
	}
	return nil
}

// priorityAtLock has queued work of the high lane, which leaves the low lane nothing of their lock.
func priorityAtLock(t *trial) error {
	w := drawLockWorld(t, [2]string{high, low}, [2][]mode{queuedModes, {wait, wait, due, try}})
	w.streams[0].ordered = false // the next ordered entry does not wait for the lock until the last has ended
	served := w.play()
	t.note("served  %v", served)
	if served["first"] < 0.95*w.lockSupply() {
		return fmt.Errorf("first held the lock for %.0f s of %.0f, and second for %.0f", served["first"], w.lockSupply(), served["second"])
	}
	return nil
}

// addKeys gives some due entries their user as a key. They then join no batch.
func addKeys(w *world, r *rand.Rand) {
	for _, s := range w.streams {
		s.keyed = s.keyed || r.IntN(2) == 0
	}
}

// hasKeys reports whether a stream's due entries need a permit of their own for their keys or their lock.
func (s *stream) hasKeys() bool { return s.keyed || s.lock != "" }

func (s *stream) keys() admission.Keys {
	keys := map[string]string{"user": s.user}
	if s.host != "" {
		keys["host"] = s.host
	}
	return admission.NewKeys(keys)
}

// The first two laws hold for a lock that Acquires and due entries share.
func TestLocksAreShared(t *testing.T) {
	checkLaw(t, 28, func(t *trial) error { return pick(t, noStarvationAtLock, priorityAtLock)(t) })
}
