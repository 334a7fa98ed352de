package admission

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"
)

// spell plays the campaign guide's policy against a provider that refuses some calls. Its worker always has room,
// each call takes one tick, and a campaign always has emails left.
type spell struct {
	*story
	// refuses decides a call by its time and its first job's key.
	refuses    func(now time.Duration, key string) bool
	retryAfter time.Duration

	now time.Duration
	// unsent has the time at which each login code was scheduled, until the provider accepts it.
	unsent map[string]time.Duration
	// emails counts the accepted newsletters, and overtaken those that were claimed while a code was queued.
	emails, overtaken int
	longestWait       time.Duration
}

const spellTick = 100 * time.Millisecond

func newSpell(t *testing.T, accountThrottling bool, slots int64) *spell {
	s := &spell{retryAfter: time.Second, unsent: map[string]time.Duration{}, story: tell(t, PoolPolicy{
		MaxActive: slots,
		Buckets:   []BucketPolicy{{Name: "provider", Scope: ScopePool, Capacity: 10, Period: 1100 * time.Millisecond, Sliding: true, PerPermit: true}},
		Lanes: []LanePolicy{
			{Name: "urgent", AccountThrottling: accountThrottling},
			{Name: "bulk", LeaveSlots: slots * 4 / 10, LeaveTokens: map[string]int64{"provider": 1}},
		},
		Categories: map[string]string{"code": "urgent"},
	})}
	s.quick = true
	for i := range 20 {
		s.plan(JobSpec{Tenant: "acme", Key: "news" + strconv.Itoa(i), Relative: true})
	}
	return s
}

func (s *spell) sendCode(tenant, key string) {
	s.unsent[key] = s.now
	s.plan(JobSpec{Tenant: tenant, Key: key, Category: "code", Relative: true, DeadlineIn: 5 * time.Minute})
}

func (s *spell) run(d time.Duration) {
	for end := s.now + d; s.now < end; s.now += spellTick {
		claims, codes := s.poll(10), 0
		for _, c := range claims {
			if strings.HasPrefix(c.Key, "code") {
				codes++
			}
		}
		if codes < len(s.unsent) {
			s.overtaken += len(claims) - codes
		}
		s.wait(spellTick)
		for _, c := range claims {
			s.answer(c)
		}
	}
}

func (s *spell) answer(c Claim) {
	if s.refuses(s.now, c.Key) {
		s.release(c.Permit.Token, with(OutcomeThrottled), func(r *Release) { r.RetryAfter = s.retryAfter })
		return
	}
	s.release(c.Permit.Token)
	if since, isCode := s.unsent[c.Key]; isCode {
		s.longestWait = max(s.longestWait, s.now-since)
		delete(s.unsent, c.Key)
		return
	}
	s.emails++
	s.plan(JobSpec{Tenant: "acme", Key: c.Key, Relative: true})
}

func TestNoSpellOf429sCostsALoginCode(t *testing.T) {
	for _, length := range []time.Duration{20 * time.Second, 260 * time.Second} {
		for retryAfter, pause := range map[time.Duration]time.Duration{time.Second: time.Second, Absent: longestSharedBackoff} {
			play := func(accountThrottling bool) *spell {
				s := newSpell(t, accountThrottling, 10)
				s.retryAfter, s.refuses = retryAfter, func(now time.Duration, _ string) bool { return now < length }
				s.sendCode("globex", "code")
				s.run(length + time.Minute)
				return s
			}
			if s := play(true); len(s.unsent) > 0 || s.overtaken > 0 || s.longestWait > length+pause+spellTick {
				t.Errorf("%v of 429s with pauses of %v: %d codes unsent, the wait is %v, behind %d emails", length, pause, len(s.unsent), s.longestWait, s.overtaken)
			}
			if s := play(false); s.overtaken == 0 {
				t.Errorf("%v of 429s with pauses of %v: the code has no delay of its own without account_throttling", length, pause)
			}
		}
	}
}

func TestNoLoginCodeExpiresWhileHalfOfAllCallsAreRefused(t *testing.T) {
	expired := func(accountThrottling bool, perSecond int) int64 {
		s, random := newSpell(t, accountThrottling, 10), rand.New(rand.NewPCG(1, 1))
		s.refuses = func(time.Duration, string) bool { return random.IntN(2) == 0 }
		for i := range 1200 {
			for n := i * perSecond; n < (i+1)*perSecond; n++ {
				s.sendCode("tenant"+strconv.Itoa(n%50), "code"+strconv.Itoa(n))
			}
			s.run(time.Second)
		}
		s.run(5 * time.Minute)
		dead := s.Health(s.t, s.w, "p")[0].Dead
		if accountThrottling && dead == 0 {
			want(t, "newsletters that pass a code", s.overtaken, 0)
		}
		return dead
	}
	want(t, "expired with account_throttling", expired(true, 1), 0)
	want(t, "some expire without it", expired(false, 1) > 0, true)
	want(t, "expired beyond what the pauses let through", expired(true, 4), 208)
}

// This is the price of account_throttling. docs/profiles/README.md has these figures.
func TestAJobThatAlwaysGets429HoldsLowerLanesUntilItsDeadline(t *testing.T) {
	for _, c := range []struct {
		slots         int64
		retryAfter    time.Duration
		without, with int
	}{{1, Absent, 2222, 0}, {10, Absent, 2242, 1638}, {10, 10 * time.Second, 1688, 180}} {
		for accountThrottling, calls := range map[bool]int{false: c.without, true: c.with} {
			s := newSpell(t, accountThrottling, c.slots)
			s.retryAfter, s.refuses = c.retryAfter, func(_ time.Duration, key string) bool { return key == "code" }
			s.sendCode("globex", "code")
			s.run(5 * time.Minute)
			want(t, "the campaign's calls before the deadline", s.emails, calls)
			s.run(time.Minute)
			want(t, "the campaign runs after the deadline", s.emails-calls > 300, true) // its last 429 may pause 10 s of that minute
		}
	}
}

func TestAJobThatAlwaysGets429HoldsItsOwnLane(t *testing.T) {
	s := newSpell(t, true, 10)
	s.retryAfter, s.refuses = 10*time.Second, func(_ time.Duration, key string) bool { return key == "code" }
	s.sendCode("acme", "code")
	for i := range 600 {
		s.sendCode("globex", "code"+strconv.Itoa(i))
		s.run(time.Second / 2)
	}
	want(t, "the other tenant's codes that are sent", 601-len(s.unsent), 262)
}

func TestReadsShowAThrottledJob(t *testing.T) {
	for _, accountThrottling := range []bool{false, true} {
		p := mailPool(10, "urgent", "bulk")
		p.Lanes[0].AccountThrottling = accountThrottling
		s := tell(t, p)
		check := func(when string, throttles int32, retrying int64, age time.Duration) {
			t.Helper()
			e, _ := s.Explain(s.t, s.w, &ExplainQuery{Request: Acquire{Pool: "p", Tenant: "a"}, Key: "k"})
			want(t, when+": 429s", e.Job.Throttles, throttles)
			lanes := s.Health(s.t, s.w, "p")[0].Lanes
			want(t, when+": retrying", lanes[0].Retrying, retrying)
			want(t, when+": their age", lanes[0].RetryingAge, age)
			want(t, when+": retrying in the other lane", lanes[1].Retrying, 0)
		}
		s.plan(JobSpec{Tenant: "a", Key: "k", Category: "urgent", Relative: true})
		check("before its first try", 0, 0, 0)
		for range 3 {
			s.wait(time.Minute)
			s.release(s.poll(1)[0].Permit.Token, with(OutcomeThrottled))
		}
		check("after three 429s", 3, 1, 3*time.Minute)
		s.wait(time.Minute)
		claim := s.poll(1)[0]
		check("while it runs", 3, 0, 0)
		s.release(claim.Permit.Token, with(OutcomeFailed))
		check("after a failure", 0, 1, 4*time.Minute)
	}
}
