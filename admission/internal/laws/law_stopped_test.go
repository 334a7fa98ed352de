package laws

import (
	"fmt"
	"strconv"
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

// With account_throttling, a refused job waits only for the pause, so no lower lane passes it when a pause ends.
func TestARefusedJobKeepsItsPlace(t *testing.T) { checkLaw(t, 15, refusedJobKeepsItsPlace) }

func refusedJobKeepsItsPlace(t *trial) error {
	w := drawTokenWorld(t, admission.ScopePool)
	w.lane(high).AccountThrottling = true
	urgent := w.addStream("urgent", high, []mode{due}, allSizes)
	w.addCrowd(low, w.allModes(), smallSizes)
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	// A sliding bucket fills during a pause, and only one poll's worth of that burst is kept for a lane.
	// A cycle limit makes a poll smaller too.
	for i := range w.polls {
		w.polls[i].MaxItems = 1000
	}
	if w.slides() {
		w.lane(high).TenantCycleLimit = 0
	}
	w.noteWorld()
	r, retryAfter := w.start(), pick(t, admission.Absent, time.Second)
	r.report = func(s *stream, _ *spending, op *admission.Release) {
		if s == urgent {
			op.Outcome, op.RetryAfter = admission.OutcomeThrottled, retryAfter
		}
	}
	r.runUntil(warmUp + measured)
	throttles := int32(0)
	for i := range r.sent {
		job := &admission.ExplainQuery{Request: admission.Acquire{Pool: poolName, Tenant: urgent.tenant}, Key: urgent.name + "/" + strconv.Itoa(i+1)}
		e, notFound := r.state.Explain(r.instant(), r.wall(), job)
		if notFound != nil {
			continue
		}
		if e.Job.DueIn > 0 {
			return fmt.Errorf("%s has a delay of %v after %d 429s", job.Key, e.Job.DueIn, e.Job.Throttles)
		}
		throttles = max(throttles, e.Job.Throttles)
	}
	if throttles < 2 {
		return fmt.Errorf("no job got more than %d 429s", throttles)
	}
	// Each bucket has its own backoff. While only an idle one is paused, the scarce one fills with more than the urgent jobs need.
	if retryAfter == admission.Absent {
		return nil
	}
	left := w.lossAtCycleLimit(urgent) + w.mostOfMinShare()
	for _, s := range w.streams[1:] {
		left -= r.served[s.name]
	}
	if left < 0 {
		return fmt.Errorf("the lower lane passed refused jobs: %v", r.served)
	}
	return nil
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
