package admission

import (
	"fmt"
	"testing"
	"time"
)

// slowRetries is a pool with an adaptive limit for each host, whose jobs are retried after three to six hours.
func slowRetries() PoolPolicy {
	p := adaptivePool(ScopeKey, 1, 20)
	p.Retry = RetryPolicy{Base: 6 * time.Hour, Max: 6 * time.Hour, MaxAttempts: 20}
	return p
}

func delivery(tenant, key, order, host string) JobSpec {
	spec := in(0, tenant, key)
	spec.LockKey, spec.Ordered, spec.Keys = order, true, onHost(host)
	return spec
}

// failAll fails every job that can run, and returns their keys.
func (s *story) failAll(change func(*Release)) string {
	claims := s.poll(MaxItems)
	s.releaseEach(claims, change)
	return fmt.Sprint(keys(claims))
}

func TestAnOrderedEndpointStaysListedWhileItFails(t *testing.T) {
	s := tell(t, slowRetries())
	s.plan(delivery("a", "first", "h", "h"), delivery("a", "second", "h", "h"))
	s.failAll(failing)
	want(t, "listed after one failure", len(s.pausedKeys()), 0)
	for range 4 {
		s.wait(s.found("a", "first").due.Sub(s.w))
		want(t, "tried", s.failAll(failing), "[first]")
		want(t, "pause", s.pausedKeys()[0].Left, time.Second)
		s.restoreFromSnapshot()
		s.wait(2 * time.Hour)
		want(t, "listed between two attempts", len(s.pausedKeys()), 1)
	}
	want(t, "events", len(s.keyEvents()), 1)

	s.do(resumeHost("h"))
	want(t, "after a resume", s.failAll(with(OutcomeDone)), "[first]")
	want(t, "and then", s.failAll(with(OutcomeDone)), "[second]")
	want(t, "listed at the end", len(s.pausedKeys()), 0)
}

func TestADeadKeyWithoutFailingJobsIsForgotten(t *testing.T) {
	s := tell(t, slowRetries())
	s.plan(delivery("a", "first", "h", "h"))
	for range 2 {
		s.wait(s.found("a", "first").due.Sub(s.w))
		s.failAll(failing)
	}
	want(t, "listed at first", len(s.pausedKeys()), 1)
	s.wait(s.found("a", "first").due.Sub(s.w))
	s.failAll(func(r *Release) { r.Outcome, r.NextRunIn = OutcomeSnoozed, 30*24*time.Hour })
	s.wait(2 * time.Hour)
	want(t, "listed", len(s.pausedKeys()), 0)
}

func TestLevel10PausesNoOrderedEndpoint(t *testing.T) {
	p := slowRetries()
	p.Retry.Base, p.Retry.Max = time.Minute, time.Minute
	s := tellAt(t, Level10, p)
	s.plan(delivery("a", "first", "h", "h"))
	for range 3 {
		s.wait(time.Minute)
		s.failAll(failing)
	}
	want(t, "listed", len(s.pausedKeys()), 0)
	s.do(resumeHost("h"))
	want(t, "after a resume", s.failAll(failing), "[]")
}

func TestResumingAKeyRetriesOnlyItsFailedOrders(t *testing.T) {
	for allTenants, wanted := range map[bool]string{false: "[own]", true: "[own neighbour]"} {
		p := slowRetries()
		p.Buckets[0].AllTenants, p.Buckets[0].PerPermit, p.Buckets[0].AdaptiveMin = allTenants, true, 0
		s := tell(t, p)
		plain, later := in(0, "a", "plain"), delivery("a", "later", "4", "h")
		plain.Keys, later.DueIn = onHost("h"), time.Hour
		s.plan(delivery("a", "own", "1", "h"), delivery("a", "elsewhere", "2", "other"), delivery("a", "snoozed", "3", "h"), plain, later)
		s.plan(delivery("b", "neighbour", "1", "h"))
		for _, c := range s.poll(9) {
			s.release(c.Permit.Token, func(r *Release) {
				r.Outcome = OutcomeFailed
				if c.Key == "snoozed" {
					r.Outcome, r.NextRunIn = OutcomeSnoozed, time.Hour
				}
			})
		}
		s.do(resumeHost("h"))
		want(t, "retried", s.failAll(failing), wanted)
	}
}

func TestAResumeExaminesOrdersInSteps(t *testing.T) {
	const orders = 2*resumeBatch + 500
	p := slowRetries()
	p.Buckets[0].Capacity, p.Buckets[0].AdaptiveMin = orders, 0
	s := tell(t, p)
	s.quick = true
	for i := range orders {
		s.plan(delivery("a", fmt.Sprint(i), fmt.Sprint(i), "h"))
		s.failAll(with(OutcomeFailed))
	}
	waiting := func() (n int) {
		for i := range orders {
			if s.found("a", fmt.Sprint(i)).waitsAt(s.w) {
				n++
			}
		}
		return n
	}
	s.do(resumeHost("h"))
	want(t, "waiting after one step", waiting(), orders-resumeBatch)
	s.restoreFromSnapshot()
	s.finishSteps()
	want(t, "waiting at the end", waiting(), 0)
	check(s, s.State)

	many := make([]Op, maxKeyResumes+1)
	for i := range many {
		many[i] = resumeHost(fmt.Sprint(i))
	}
	want(t, "one resume too many", s.do(many...)[maxKeyResumes].(*PauseResult).Err.Reason, LimitReached)
}
