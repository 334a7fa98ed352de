package targets

import (
	"testing"
	"testing/synctest"
	"time"
)

// A stream waits for its first output, at a target that answers every probe.
func TestATargetIsHungOnceNoCallExplainsItsSilence(t *testing.T) {
	const patience, never = 30 * time.Second, 600
	for name, c := range map[string]struct {
		// Another call has this patience, and is cancelled at that second.
		other                 time.Duration
		otherEnds, worksUntil int
		allHang               bool
		lostAt                int
	}{
		"hung":                            {lostAt: 31},
		"hung later":                      {worksUntil: 100, lostAt: 131},
		"hung, and another caller leaves": {other: patience, otherEnds: 20, lostAt: 31},
		"behind a long call":              {other: 200 * time.Second, lostAt: 201},
		"behind a call of any length":     {other: Forever, lostAt: never},
		"behind a call that is cancelled": {other: Forever, otherEnds: 100, lostAt: 131},
		"no other is healthy":             {allHang: true, lostAt: never},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := NewSet(peers("a", "b"), nil)
			end, endOther := s.Expect(0, patience), s.Expect(0, c.other)
			if c.allHang {
				s.Expect(1, patience)
			}
			second := 0
			for second < never && !s.Lost(0, s) {
				time.Sleep(time.Second)
				if second++; second == c.otherEnds {
					endOther()
				}
				s.Received(0, second <= c.worksUntil)
				for _, target := range s.Tick() {
					s.Probed(target, time.Now(), true)
				}
				s.FindHung()
			}
			if second != c.lostAt || s.Lost(0, s) && !s.Status(0).Silent {
				t.Errorf("%s: lost after %d s, want %d; %+v", name, second, c.lostAt, s.Status(0))
			}
			if end(); c.otherEnds > 0 && s.Lost(0, s) {
				t.Errorf("%s: it is lost without any call", name)
			}
		})
	}
}

func TestATrialThatHangsIsFollowedByAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := NewSet([]Spec{{ID: "a"}, {ID: "b", Priority: 1}}, nil)
		s.Expect(next(t, s, Affinity{}), 30*time.Second)
		time.Sleep(time.Minute)
		for range 600 {
			for _, target := range s.Tick() {
				s.Probed(target, time.Now(), true)
			}
			s.FindHung()
			next(t, s, Affinity{})
			time.Sleep(time.Second)
		}
		if trials := s.Status(0).Running - 1; trials < 5 || trials > 12 {
			t.Errorf("it got %d calls in ten minutes", trials)
		}
	})
}
