package server

import (
	"fmt"

	"github.com/admitd/admit/admission"
)

// streamID returns the ID of a pool's event stream. Offsets are comparable only within one ID: a cluster that was
// restored from a backup reuses the offsets after it, and so does a pool that is removed and added again.
func (s *eventService) streamID(r admission.StreamRange) string {
	return fmt.Sprintf("%s-%d", s.store.ClusterID(), r.ID)
}

// checkStream fails if a caller's offset comes from another stream. An empty ID passes.
func (s *eventService) checkStream(pool, id string, r admission.StreamRange) *admission.Error {
	now := s.streamID(r)
	if id == "" || id == now {
		return nil
	}
	return &admission.Error{
		Reason: admission.StreamChanged, Field: "stream_id", Meta: []string{"pool", pool, "stream_id", now},
		Message: fmt.Sprintf("pool %q has event stream %s, not %.64s, so its offsets may name other events: the cluster was restored, "+
			"recovered or converted, or the pool was added again; start the reader again from its consumer or from the start", pool, now, id),
	}
}
