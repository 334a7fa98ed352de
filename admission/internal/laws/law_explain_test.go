package laws

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/admission"
)

// Explain and shedding name the limit and the work ahead for everything that is held.
func TestTrueExplanations(t *testing.T) { checkLaw(t, 40, trueExplanations) }

func trueExplanations(t *trial) error {
	var w *world
	switch t.IntN(5) {
	case 0, 1:
		w, _, _ = drawStuckWorld(t)
	case 2:
		w, _ = drawSharedOwnWorld(t)
	default:
		w = drawWorld(t)
		w.addStream("first", pick(t, high, low), queuedModes, allSizes)
		w.addCrowd(pick(t, high, low), w.allModes(), allSizes)
		w.addPolls(w.streams, anyFilter...)
		w.addFeatures()
		t.kind = w.resource()
	}
	w.noteWorld()

	r := w.start()
	r.runUntil(10 * time.Second)
	for range 20 {
		r.runUntil(r.now + time.Duration(t.IntN(2000))*time.Millisecond)
		var err error
		for _, s := range w.streams {
			if len(r.queue[s]) > 0 && err == nil {
				err = r.checkHeld(s)
			}
		}
		// Work that only waits for the leader's next tick is not held.
		grants := r.grants
		if r.runUntil(r.now + 2*tickInterval); err != nil && r.grants == grants {
			return err
		}
	}
	return nil
}

// checkHeld checks what the engine reports of a stream's oldest work, which a poll is waiting for if it is due.
func (r *run) checkHeld(s *stream) error {
	id := r.queue[s][0]
	query := &admission.ExplainQuery{Request: *s.request(id)}
	if s.mode == due {
		if entry, err := r.state.GetJob(poolName, s.tenant, id); err != nil || entry.Dead {
			return nil
		}
		query = &admission.ExplainQuery{Request: admission.Acquire{Pool: poolName, Tenant: s.tenant}, Key: id}
	}
	e, err := r.state.Explain(r.instant(), r.wall(), query)
	r.must(err)
	if err := cmp.Or(r.checkExplanation(s, e), r.checkShedding(s)); err != nil {
		return fmt.Errorf("at %v, %s is held, but %w\nexplain Shed:%s Line:%s Reserved:%s",
			r.now, id, err, describe(e.Shed), describe(e.Line), describe(e.Reserved))
	}
	return nil
}

func (r *run) checkExplanation(s *stream, e *admission.Explanation) error {
	if e.Shed == nil {
		return errors.New("explain reports that it is not")
	}
	if len(e.Shed.Blocking) == 0 {
		return errors.New("explain names no limit")
	}
	short := false
	for _, limit := range e.Shed.Blocking {
		// A reserve for others is no shortage: then there is work ahead.
		short = short || limit.Used+limit.Asked > limit.Capacity-limit.Reserve || limit.Name != scarce
		switch {
		case strings.HasPrefix(limit.Name, idlePrefix) || limit.Capacity == manySlots:
			return fmt.Errorf("explain names %s, which is never reached", limit.Name)
		case limit.Name == obstacleName && s.name != "stuck":
			return errors.New("explain names the obstacle, which has room for it")
		}
	}
	var ahead []string
	if e.Reserved != nil && e.Reserved.Before {
		ahead = append(ahead, e.Reserved.Tenant)
	}
	for _, first := range e.Line.First {
		ahead = append(ahead, first.Tenant)
	}
	for _, tenant := range ahead {
		if !r.world.anyStream(func(o *stream) bool { return o.tenant == tenant && len(r.queue[o]) > 0 }) {
			return fmt.Errorf("explain puts %s ahead, which has nothing queued", tenant)
		}
	}
	ownAhead := e.Line.Own > 0 || e.Job != nil && e.Job.Ahead+e.Job.RoutesAhead > 0
	if !short && len(ahead) == 0 && !ownAhead {
		return errors.New("explain names only a limit that has room, and no work ahead")
	}
	return nil
}

func (r *run) checkShedding(s *stream) error {
	shedding := r.state.Shedding(r.instant(), r.wall(), admission.SheddingQuery{Pool: poolName, Tenant: s.tenant, HeldRows: 10})
	if !slices.ContainsFunc(shedding.Held, func(h admission.HeldTenant) bool { return h.Lane == s.lane && h.Reason != admission.ReasonNone }) {
		return fmt.Errorf("shedding has no row for it: %s", describe(shedding.Held))
	}
	return nil
}
