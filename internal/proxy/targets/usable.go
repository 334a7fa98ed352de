package targets

import "time"

// SetDry records whether a target's account has no money or a bad key.
func (s *Set) SetDry(target int, dry bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all[target].dry = dry
}

// Usable returns how many targets could serve some tenant in the call's scope.
func (s *Search) Usable() (usable int) {
	now := time.Now()
	s.set.mu.Lock()
	defer s.set.mu.Unlock()
	for _, t := range s.set.all {
		if t.health == Healthy && !t.dry && !now.Before(s.heldForAll(t)) {
			usable++
		}
	}
	return usable
}

// rechecks reports whether the call should try a dry or Down target first, once its backoff has ended. While the pool's
// rates are cut for that target, nothing overflows to it, so no other call would find that it is back. If it is not, the
// call moves on unbilled.
func (s *Search) rechecks(t *target, now time.Time) bool {
	return s.CutsRates && !s.Affinity.pinned && !t.full() && (t.dry || t.health == Down) && !now.Before(t.recheckAt)
}
