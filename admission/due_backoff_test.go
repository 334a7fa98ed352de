package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"

	testmark "github.com/admitd/admit/internal/dev/mark"
)

// One job kills the only worker after 5 s. It starts with 100 other tenants' jobs of 20 s.
func TestAJobThatKillsItsWorkerDiesAlone(t *testing.T) {
	testmark.Slow(t, "simulates many crashes")
	s := tell(t, PoolPolicy{PermitTTL: 30 * time.Second, Retry: RetryPolicy{MaxAttempts: 5}})
	s.plan(in(0, "bad", "poison"))
	for i := range 100 {
		s.plan(in(0, fmt.Sprint("t", i), "charge"))
	}
	startedAt := map[int][]Claim{}
	for second := range 1200 {
		if startedAt[second] = slices.Concat(s.poll(100), s.poll(1)); slices.Contains(keys(startedAt[second-5]), "poison") {
			clear(startedAt)
		}
		for _, c := range startedAt[second-20] {
			s.release(c.Permit.Token)
		}
		s.wait(time.Second)
	}
	want(t, "dead letters", s.Health(s.t, s.w, "p")[0].Dead, 1)
}

// The same behind a sidecar, in steps of 5 s. It releases the dead worker's claims one step later. A restore and a
// policy edit follow each crash.
func TestAJobThatKillsItsWorkerDiesAloneBehindASidecar(t *testing.T) {
	const healthy, jobSteps = 10, 4
	s := tell(t, PoolPolicy{PermitTTL: 30 * time.Second, Retry: RetryPolicy{MaxAttempts: 5}})
	s.plan(in(0, "bad", "poison"))
	for i := range healthy {
		s.plan(in(0, fmt.Sprint("t", i), "charge"))
	}
	startedAt := map[int][]Claim{}
	var orphans []Claim
	for step := range 150 {
		for _, c := range orphans {
			s.release(c.Permit.Token, failedWith("sidecar.worker_gone"))
		}
		orphans = nil
		startedAt[step] = s.poll(100)
		if slices.Contains(keys(startedAt[step-1]), "poison") {
			for start := step - jobSteps; start <= step; start++ {
				orphans = append(orphans, startedAt[start]...)
			}
			clear(startedAt)
			s.restoreFromSnapshot()
			s.put(PoolPolicy{PermitTTL: 30 * time.Second, Retry: RetryPolicy{MaxAttempts: 5}, MaxActive: int64(100 + step)})
		}
		for _, c := range startedAt[step-jobSteps] {
			s.release(c.Permit.Token)
		}
		s.wait(5 * time.Second)
	}
	want(t, "dead letters", s.Health(s.t, s.w, "p")[0].Dead, 1)
}

func failedWith(code string) func(*Release) {
	return func(r *Release) { r.Outcome, r.FailureCode = OutcomeFailed, code }
}

func TestOnlyTwoLostWorkersInARowSpreadRetries(t *testing.T) {
	const expiry, gone = "an expiry", "sidecar.worker_gone"
	for _, c := range []struct {
		ends   []string
		spread bool
	}{
		{[]string{gone, gone}, true},
		{[]string{expiry, gone}, true},
		{[]string{gone, expiry}, true},
		{[]string{gone}, false},
		{[]string{gone, "Timeout", gone}, false},
		{[]string{"", ""}, false},
	} {
		s := tell(t, PoolPolicy{PermitTTL: 30 * time.Second, Retry: RetryPolicy{MaxAttempts: 5, Base: time.Second, Max: time.Hour}})
		s.plan(in(0, "a", "k"))
		for _, end := range c.ends {
			s.wait(time.Hour)
			token := s.poll(1)[0].Permit.Token
			if end == expiry {
				s.wait(30 * time.Second)
			} else {
				s.release(token, failedWith(end))
			}
		}
		const longestBackoff = 4 * time.Second
		s.wait(longestBackoff)
		want(t, fmt.Sprintf("a longer delay after %q", c.ends), len(s.poll(1)) == 0, c.spread)
	}
}
