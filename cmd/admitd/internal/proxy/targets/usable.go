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

// rechecks reports whether the call should first try a target that is Down or has an unusable account (see
// SetDry). With CutsRates, the other targets can take all calls, so no call would otherwise find that this target
// has recovered. If it has not, the call goes on to another target, and is not billed for the attempt.
func (s *Search) rechecks(t *target, now time.Time) bool {
	return s.CutsRates && !s.Affinity.pinned && !t.full() && (t.dry || t.health == Down) && !now.Before(t.recheckAt)
}
