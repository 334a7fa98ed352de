package laws

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// A 429 stops its own lane, however that asks, and costs a higher lane nothing.
func TestAPauseSparesHigherLanes(t *testing.T) { checkLaw(t, 15, pauseSparesHigherLanes) }

func pauseSparesHigherLanes(t *trial) error {
	w := drawTokenWorld(t, admission.ScopePool)
	w.pool.MaxPause = time.Hour
	urgent := w.addStream("urgent", high, queuedModes, allSizes)
	crowd := w.addCrowd(low, w.allModes(), smallSizes)
	w.addSidecar(low)
	w.callOnce(crowd[0], "is THROTTLED for an hour", func(op *admission.Release) {
		op.Outcome, op.RetryAfter = admission.OutcomeThrottled, time.Hour
	})
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noteWorld()
	if served := w.without(urgent).play(); len(served) > 0 {
		return fmt.Errorf("the paused lane got %v", served)
	}
	return w.checkGetsAll(urgent)
}

// Work that hangs beyond its max_hold keeps no slot, although it is still renewed.
func TestHungWorkFillsNoPool(t *testing.T) { checkLaw(t, 15, hungWorkFillsNoPool) }

func hungWorkFillsNoPool(t *trial) error {
	w := emptyWorld(t)
	w.pool.MaxActive = slots
	s := w.addStream("ann", pick(t, high, low), queuedModes, smallSizes)
	s.calledOnce = true
	w.steps = append(w.steps, step{0, "calls hang in every slot", func(l *leader) {
		for range slots {
			op := s.request("")
			op.MaxHold, op.MaxWait = time.Second, maxWait
			l.acquire(op, func(result *admission.AcquireResult) {
				keep := &admission.Renew{Tokens: []admission.Token{result.Decision.Permit.Token}, TTL: time.Hour, UntilReleased: true}
				l.atOnce(func() { l.log(keep) })
			})
		}
	}})
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noteWorld()
	return w.checkGetsAll(s)
}

// checkGetsAll plays the world, in which the stream must get all that its lane may take.
func (w *world) checkGetsAll(s *stream) error {
	if got, owed := w.play()[s.name], w.supply(s.lane)-w.slack(s, 1); got < owed {
		return fmt.Errorf("%s got %.0f, and is owed at least %.0f", s.name, got, owed)
	}
	return nil
}
