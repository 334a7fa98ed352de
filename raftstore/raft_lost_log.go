package raftstore

import (
	"sync"

	"github.com/hashicorp/raft"
)

// lostLogDetector warns when a follower lacks entries that it acknowledged in this term.
// Raft silently sends them again, but the same mistake loses data when the leader is down.
type lostLogDetector struct {
	replicationTransport

	mu   sync.Mutex
	term uint64
	// acked has one index for each follower of the term.
	acked map[raft.ServerID]uint64
}

// AppendEntries implements raft.Transport.
func (d *lostLogDetector) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	err := d.replicationTransport.AppendEntries(id, addr, req, resp)
	// Heartbeats have no log position, and only they can overtake other requests.
	if err != nil || req.PrevLogEntry == 0 || resp.Term > req.Term {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.term != req.Term {
		d.term, d.acked = req.Term, make(map[raft.ServerID]uint64)
	}
	switch {
	case resp.Success:
		d.acked[id] = req.PrevLogEntry + uint64(len(req.Entries))
	case resp.LastLog < d.acked[id]:
		d.s.log.Warn("a member lost log entries that it had acknowledged; never restore one node from an old copy, "+
			"which can lose writes and repeat fences (see docs/operate/recovery.md)",
			"member", id, "acknowledged_index", d.acked[id], "last_index", resp.LastLog)
		delete(d.acked, id)
	}
	return nil
}
