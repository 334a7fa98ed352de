package laws

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// Adding a limit that is never reached, even during a backlog, changes nobody's service.
func TestIdleLimitsChangeNothing(t *testing.T) { checkLaw(t, 12, idleLimitsChangeNothing) }

func idleLimitsChangeNothing(t *trial) error {
	plain, lane := drawWorld(t), pick(t, high, low)
	plain.addStream("first", lane, queuedModes, smallSizes)
	plain.addCrowd(lane, pick(t, queuedModes, queuedModes, plain.allModes()), smallSizes)
	plain.addPolls(plain.streams, anyFilter...)
	plain.addFeatures()

	// A bucket with categories is drawn most often, because it changes how work is queued.
	limited, limit := *plain, pick(t, slices.Concat(idleLimits, []idleLimit{idleCategory, idleCategory})...)
	limited.steps = slices.Clone(plain.steps)
	r := rand.New(rand.NewPCG(t.Uint64(), 0))
	t.kind = fmt.Sprintf("%s, %s from the start", plain.resource(), limit.name)
	if t.IntN(2) == 0 {
		limit.add(r, &limited.pool)
	} else {
		t.kind = fmt.Sprintf("%s, %s during the backlog", plain.resource(), limit.name)
		limited.addLater(r, limit)
	}
	limited.noteWorld()

	before, after := plain.play(), limited.play()
	t.note("served  %v without the limit, %v with it", before, after)
	return cmp.Or(plain.compare(plain.streams, before, after, 0), plain.compare(plain.streams, after, before, 0))
}
