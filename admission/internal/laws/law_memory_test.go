package laws

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
)

// A tenant that fills all the memory that it may hold, even during a backlog, changes nobody's service.
func TestAFullNeighbourChangesNothing(t *testing.T) { checkLaw(t, 4, fullNeighbourChangesNothing) }

func fullNeighbourChangesNothing(t *trial) error {
	plain, lane := drawWorld(t), pick(t, high, low)
	plain.addStream("first", lane, queuedModes, smallSizes)
	plain.addCrowd(lane, plain.allModes(), smallSizes)
	plain.addPolls(plain.streams, anyFilter...)
	plain.addFeatures()
	if plain.pool.RefuseUnknown {
		plain.override("hoarder")
	}

	crowded := *plain
	crowded.steps = append(slices.Clone(plain.steps), step{midRun(t.Rand), "a neighbour fills its memory", hoard})
	t.kind = plain.resource()
	crowded.noteWorld()

	before, after := plain.play(), crowded.play()
	t.note("served  %v alone, %v beside the full tenant", before, after)
	return cmp.Or(plain.compare(plain.streams, before, after, 0), plain.compare(plain.streams, after, before, 0))
}

// hoard sets a budget, and schedules jobs for the far future until one is refused. Each has a huge route of its own, so that
// a few are enough.
func hoard(l *leader) {
	l.log(admission.SetMemoryBudget{Bytes: 256 << 20})
	routes := strings.Repeat("r", 1<<20)
	for i := 0; ; i++ {
		job := admission.JobSpec{Tenant: "hoarder", Key: fmt.Sprint(i), Route: routes[i:], DueAt: l.wall() * 2}
		got := l.log(&admission.Schedule{Pool: l.pool.Name, Jobs: []admission.JobSpec{job}}).(*admission.ScheduleResult).Jobs[0]
		if got.Reason == admission.QueueFull {
			return
		}
		l.must(got.Err)
	}
}
