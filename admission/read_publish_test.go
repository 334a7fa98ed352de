package admission

import (
	"fmt"
	"testing"
	"time"

	"github.com/admitd/admit/admission/internal/eventlog"
)

// A tenant that publishes as fast as it may pushes out no event that another published in the last minute.
func TestAFloodOfEventsKeepsOthersRecentEvents(t *testing.T) {
	const size = 200
	s, ids := tell(t, PoolPolicy{Events: EventsPolicy{Enabled: true, MaxCount: size}}), 0
	s.quick = true
	publish := func(tenant string) (offset uint64, delay time.Duration) {
		ids++
		op := &Publish{Pool: "p", Events: []EventSpec{{ID: fmt.Sprint(ids), Type: "x", Tenant: tenant}}}
		if delay = s.PublishDelay(s.t, op); delay > 0 {
			return 0, delay
		}
		return s.publishAll(op.Events...)[0].Offset, 0
	}
	for range 3 * size {
		_, delay := publish("flood")
		want(t, "delay of the only tenant", delay, 0)
	}
	const step = 10 * time.Second
	var quiet []uint64
	flooded := 0
	for round := range 30 {
		offset, delay := publish("quiet")
		want(t, "delay of the quiet tenant", delay, 0)
		quiet = append(quiet, offset)
		for range 2 * size {
			if _, delay := publish("flood"); delay == 0 {
				flooded++
			}
		}
		recent := quiet[max(round+1-int(eventlog.ProtectedFor/step), 0)]
		want(t, "the quiet tenant's last minute is retained", s.retained().First <= recent, true)
		s.State = restored(t, s.State)
		s.wait(step)
	}
	if flooded < 3*size {
		t.Errorf("the flood published %d events in five minutes, want most of %d a minute", flooded, size)
	}
}
