package raftstore

// VoterCounts returns the number of voters, and how many of them this node has heard from
// recently, including itself. It makes no network calls. Only the leader is in contact with
// every voter, so ok is false on other nodes.
func (s *Store) VoterCounts() (total, reachable int, ok bool) {
	if s.term.Load() == nil {
		return 0, 0, false
	}
	voters := s.voters()
	return len(voters), s.inTouch(voters), true
}
