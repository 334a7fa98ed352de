package targets

import (
	"slices"
	"time"
)

// A target that takes requests and answers none is silent. It gets no calls while another target could take them.
// To come back, it must answer a probe, which risks no call, and then one call.

const (
	// probeAfter is how long calls go without any answer before their target is probed.
	probeAfter = 5 * time.Second
	// A target is silent after giveUpsForSilence calls were each given up with no answer since the first was sent, and
	// later than both shortestGiveUp and its recent answers.
	giveUpsForSilence = 2
	shortestGiveUp    = time.Second
	// longestSilentPause bounds the pause between two trials, each of which may fail a call.
	longestSilentPause = 64 * time.Second
	// A target is lost after probesForLoss probes in a row have each hung for shortestHang. One that fails sooner was
	// refused, as by a server that finishes its calls before it stops.
	probesForLoss = 3
	shortestHang  = 2 * time.Second
)

type silence struct {
	// heard is when a call was last answered, and waitingSince when the first one after that was sent.
	heard, waitingSince time.Time
	giveUps             int
	// slowest is the longest that a recent answer took.
	slowest time.Duration
	// pause is 0 unless the target is silent. It is then left alone until a time.
	pause time.Duration
	until time.Time
	// trialSince is set while a call tries it.
	trialSince time.Time

	probing bool
	// probedAt is when the last probe ended, and responsive whether it was answered since the last failure.
	probedAt   time.Time
	responsive bool
	// frozen means that the last probe was not answered, and no call since.
	frozen bool
	// receivedAt is about when a part of a response last came, and hungProbes counts those in a row since.
	receivedAt time.Time
	hungProbes int
}

func (s *silence) silent() bool { return s.pause > 0 }

// excludes reports whether a new call should go elsewhere.
func (s *silence) excludes() bool { return s.silent() && (!s.responsive || !s.trialSince.IsZero()) }

func (s *silence) sent(now time.Time) {
	if s.waitingSince.IsZero() {
		s.waitingSince = now
	}
	if s.silent() && !s.excludes() {
		s.trialSince = now
	}
}

func (s *silence) fail(now time.Time, longest time.Duration) {
	s.pause = min(max(2*s.pause, firstBackoff), max(longest, s.pause))
	s.until, s.trialSince, s.responsive = now.Add(s.pause), time.Time{}, false
}

func (s *silence) probeDue(now time.Time, suspect bool) bool {
	if s.silent() {
		return !s.probing && !s.responsive && !now.Before(s.until)
	}
	since := s.waitingSince
	if since.IsZero() {
		if !suspect {
			return false
		}
		since = latest(s.heard, s.receivedAt)
	}
	return !s.probing && now.Sub(latest(since, s.probedAt)) >= probeAfter
}

// change applies f to a target's silence, and reports whether that began or ended it. A lone target is never silent.
func (s *Set) change(target int, f func(*silence, time.Time)) (changed bool) {
	if len(s.all) == 1 {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	own := &s.all[target].silence
	was := own.silent()
	f(own, time.Now())
	return own.silent() != was
}

// Heard is for a call that a target has answered. It reports whether that ends its silence.
func (s *Set) Heard(target int, sentAt time.Time) (back bool) {
	return s.change(target, func(s *silence, now time.Time) {
		*s = silence{heard: now, probing: s.probing, slowest: max(now.Sub(sentAt), s.slowest-s.slowest/16)}
	})
}

// Unanswered is for a call that has ended without an answer, or whose caller has left. waited is 0 if its end says nothing
// of silence, as an error does. It reports whether the target is now silent.
func (s *Set) Unanswered(target int, sentAt time.Time, waited time.Duration) (fell bool) {
	return s.change(target, func(s *silence, now time.Time) {
		switch trial := !s.trialSince.IsZero() && !sentAt.Before(s.trialSince); {
		case waited < max(shortestGiveUp, s.slowest):
			if trial {
				s.trialSince = time.Time{}
			}
		case trial:
			s.fail(now, longestSilentPause)
		case !s.silent() && s.heard.Before(sentAt):
			if s.giveUps++; s.giveUps == giveUpsForSilence {
				s.fail(now, longestSilentPause)
			}
		}
	})
}

// Tick is to be called about once a second. It returns the targets to probe, each of which needs a call of Probed.
func (s *Set) Tick() (probe []int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wake(len(s.waiters)) // a target may have come back
	for _, t := range s.all {
		if t.received.Swap(false) {
			t.silence.receivedAt, t.silence.hungProbes = time.Now(), 0
		}
		// It can freeze in the middle of its streams, and replicas often freeze together.
		suspect := t.running > 0 || slices.ContainsFunc(s.all, func(o *target) bool { return o.Priority == t.Priority && o.silence.hungProbes > 0 })
		if len(s.all) > 1 && t.silence.probeDue(time.Now(), suspect) {
			t.silence.probing, probe = true, append(probe, t.index)
		}
	}
	return probe
}

// Probed takes the result of a probe that was sent at a time, and reports whether the target is now silent.
func (s *Set) Probed(target int, sentAt time.Time, answered bool) (fell bool) {
	return s.change(target, func(s *silence, now time.Time) {
		s.probing, s.probedAt, s.responsive = false, now, answered && !now.Before(s.until)
		if s.frozen = !answered && s.heard.Before(sentAt); s.frozen {
			s.fail(now, longestBackoff)
		}
		if s.hungProbes++; !s.frozen || now.Sub(sentAt) < shortestHang {
			s.hungProbes = 0
		}
	})
}

// Received is for any part of a response. work is false for those that a hung server still sends, such as errors.
func (s *Set) Received(target int, work bool) {
	if s.all[target].received.Store(true); work {
		s.all[target].worked.Store(true)
	}
}

// Lost reports whether a target is hung, or sends nothing to calls or to probes, while new calls have a healthy one.
// current is the set that takes those: this one, unless it has been replaced.
func (s *Set) Lost(index int, current *Set) bool {
	s.mu.Lock()
	t := s.all[index]
	lost := t.silence.hungProbes >= probesForLoss || t.progress.hung && !t.worked.Load()
	s.mu.Unlock()
	return lost && current.hasHealthy()
}

func (s *Set) hasHealthy() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.all, func(t *target) bool { return !t.silence.excludes() && t.down.step == 0 && !t.progress.hung })
}
