package admission

import (
	"slices"
	"time"
)

// PublishDelay returns how long to delay a Publish, so that one tenant does not push the other tenants' recent events
// out of the stream. It is 0 unless all the events belong to one tenant, because the delay would hold up the other
// events too. Apply does not enforce the delay.
func (s *State) PublishDelay(at Instant, op *Publish) time.Duration {
	log, err := s.streamOf(s.pools.open(op.Pool), op.Pool)
	if err != nil || len(op.Events) == 0 {
		return 0
	}
	tenant := op.Events[0].Tenant
	if tenant == "" || slices.ContainsFunc(op.Events, func(e EventSpec) bool { return e.Tenant != tenant }) {
		return 0
	}
	return log.PublishDelay(tenant, int64(len(op.Events)), max(at, s.t))
}
