package laws

import (
	"fmt"
	"testing"

	"github.com/admitd/admit/admission"
)

// Queued work that fits the capacity of its limits gets its weighted share, whatever its size and however
// others ask.
func TestNoStarvation(t *testing.T) { checkLaw(t, 30, noStarvation) }

func noStarvation(t *trial) error {
	if t.IntN(4) == 0 {
		return noStarvationWithinTenant(t)
	}
	w, lane := drawWorld(t), pick(t, high, low)
	first := w.addStream("first", lane, queuedModes, allSizes)
	w.addCrowd(lane, w.allModes(), pick(t, smallSizes, allSizes))
	w.addSidecar(lane)
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noteWorld()
	t.kind = fmt.Sprintf("%s, %s", w.resource(), first.mode)

	served := w.play()
	t.note("served  %v", served)
	for _, s := range w.streams {
		share := w.share(s, w.streams)
		if owed := share*w.supply(lane) - w.slack(s, share); s.queued() && served[s.name] < owed {
			return fmt.Errorf("%s got %.0f, and is owed at least %.0f for its share of %.2f", s.name, served[s.name], owed, share)
		}
	}
	return nil
}

// noStarvationWithinTenant has two streams of one tenant share a TENANT or KEY bucket. No weights apply.
// Whether they take turns or go in order of arrival, a stream is served once in each pass over the backlog.
func noStarvationWithinTenant(t *trial) error {
	w, lane := drawTokenWorld(t, pick(t, admission.ScopeTenant, admission.ScopeKey)), pick(t, high, low)
	modes, otherModes := queuedModes, w.allModes()
	if w.bucket().Scope == admission.ScopeKey { // which charges neither due entries nor a Take's tenant
		modes, otherModes = []mode{wait}, []mode{wait, try}
	}
	large := w.addStream("large", lane, modes, []int64{8, capacity / 2, capacity})
	small := w.addStream("small", lane, otherModes, smallSizes)
	small.tenant, small.user = large.tenant, large.user
	w.addPolls(w.streams, anyFilter...)
	w.addFeatures()
	w.noteWorld()
	t.kind = fmt.Sprintf("%s, %s against %s", w.resource(), large.mode, small.mode)

	served := w.play()
	t.note("served  %v", served)
	for i, s := range w.streams {
		other := w.streams[1-i]
		// A stream that fails has its retries queued too, which doubles its backlog.
		share := w.use(s) / (w.use(s) + 2*backlog*w.use(other))
		if owed := share*w.supply(lane) - w.slack(s, share); s.queued() && served[s.name] < owed {
			return fmt.Errorf("%s got %.0f, and is owed at least %.0f", s.name, served[s.name], owed)
		}
	}
	return nil
}
