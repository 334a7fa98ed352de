package admission

import (
	"fmt"
	"testing"
	"time"
)

// These tests cover what a finished job's record says about its delays, and which records a full lane drops.

func recording(maxCount int64) PoolPolicy {
	return PoolPolicy{
		Lanes: []LanePolicy{{Name: "urgent"}, {Name: "bulk"}}, Categories: map[string]string{"code": "urgent", "news": "bulk"},
		Retry: RetryPolicy{Base: time.Second, Max: time.Second}, FinishedJobs: FinishedJobsPolicy{Enabled: true, MaxCount: maxCount},
	}
}

// runOnce waits a minute, restores a snapshot, and then runs the only job with that outcome.
func (s *story) runOnce(outcome Outcome, code string, change ...func(*Release)) {
	s.Helper()
	s.wait(time.Minute)
	s.restoreFromSnapshot()
	s.release(s.claims("k")[0].Permit.Token, append(change, with(outcome), func(r *Release) { r.FailureCode = code })...)
}

func (s *story) delaysOf(tenant, key string) string {
	page, _ := restored(s, s.State).ListFinished(s.t, "p", FinishedFilter{Tenant: tenant, Key: key}, 1)
	j := page.Jobs[0]
	return fmt.Sprintf("%s, waited %s, %d throttled, %q", j.Outcome, j.Waited().Round(time.Minute), j.Throttles, j.FailureCode)
}

func TestARecordKeepsTheDelaysOfItsWholeRun(t *testing.T) {
	inASecond := func(r *Release) { r.NextRunIn = time.Second }
	s := tell(t, recording(0))
	s.plan(in(0, "a", "k"))
	s.runOnce(OutcomeThrottled, "")
	s.runOnce(OutcomeFailed, "http.500")
	s.runOnce(OutcomeThrottled, "")
	s.runOnce(OutcomeSnoozed, "", inASecond)
	s.runOnce(OutcomeDead, "http.400")
	want(t, "dead", s.delaysOf("a", "k"), `DEAD, waited 5m0s, 2 throttled, "http.400"`)
	s.redrive(Redrive{Limit: 1})
	s.runOnce(OutcomeThrottled, "")
	s.runOnce(OutcomeDone, "", inASecond)
	want(t, "redriven", s.delaysOf("a", "k"), `DONE, waited 7m0s, 3 throttled, "http.400"`)
	s.runOnce(OutcomeThrottled, "")
	s.wait(time.Minute)
	s.do(Unschedule{Pool: "p", Tenant: "a", Key: "k"})
	want(t, "the next run", s.delaysOf("a", "k"), `CANCELLED, waited 2m0s, 1 throttled, ""`)

	s.plan(in(time.Hour, "a", "k"))
	s.do(Unschedule{Pool: "p", Tenant: "a", Key: "k"})
	want(t, "before it was due", s.delaysOf("a", "k"), `CANCELLED, waited 0s, 0 throttled, ""`)
}

func TestADeadlineDoesNotEraseTheProvidersCode(t *testing.T) {
	s := tell(t, recording(0))
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, DeadlineIn: 90 * time.Second})
	s.runOnce(OutcomeFailed, "http.500")
	s.wait(time.Minute)
	s.claims("")
	page, _ := restored(s, s.State).ListFinished(s.t, "p", FinishedFilter{}, 1)
	want(t, "the codes", page.Jobs[0].FailureCode+" "+page.Jobs[0].EarlierCode, "admit.deadline_exceeded http.500")
}

func TestEachOccurrenceCountsItsOwnDelays(t *testing.T) {
	s := tell(t, recording(0))
	s.plan(JobSpec{Tenant: "a", Key: "k", Relative: true, Every: time.Hour})
	s.runOnce(OutcomeThrottled, "")
	s.runOnce(OutcomeFailed, "http.500")
	s.runOnce(OutcomeDone, "")
	want(t, "the first", s.delaysOf("a", "k"), `DONE, waited 3m0s, 1 throttled, "http.500"`)
	s.wait(57 * time.Minute)
	s.runOnce(OutcomeDone, "")
	want(t, "the second", s.delaysOf("a", "k"), `DONE, waited 1m0s, 0 throttled, ""`)
}

func TestARerunKeepsThe429sOfTheRunThatItRetries(t *testing.T) {
	for outcome, throttles := range map[Outcome]int{OutcomeThrottled: 2, OutcomeDone: 0} {
		s := tell(t, recording(0))
		s.plan(in(0, "a", "k"))
		s.runOnce(OutcomeThrottled, "")
		s.wait(time.Minute)
		token := s.claims("k")[0].Permit.Token
		s.plan(in(0, "a", "k"))
		s.release(token, with(outcome))
		s.runOnce(OutcomeDone, "")
		want(t, fmt.Sprint("after ", outcome), s.delaysOf("a", "k"), fmt.Sprintf(`DONE, waited 1m0s, %d throttled, ""`, throttles))
	}
}

func TestEachJobOfASharedCallCountsItsOwn429s(t *testing.T) {
	p := calling()
	p.FinishedJobs.Enabled = true
	s := tell(t, p)
	s.scheduleEach("ab")
	s.releaseEach(s.claimCalls(3), with(OutcomeThrottled))
	s.wait(time.Minute)
	s.plan(in(0, "c", "late"))
	s.releaseEach(s.claimCalls(3))
	want(t, "a", s.delaysOf("a", "a0"), `DONE, waited 1m0s, 1 throttled, ""`)
	want(t, "b", s.delaysOf("b", "b1"), `DONE, waited 1m0s, 1 throttled, ""`)
	want(t, "c", s.delaysOf("c", "late"), `DONE, waited 0s, 0 throttled, ""`)
}

func TestCancellingAFinishedJobReportsHowItEnded(t *testing.T) {
	for level, outcome := range map[FeatureLevel]string{Level9: "", Level10: "DONE"} {
		s := tellAt(t, level, recording(0))
		s.plan(in(0, "a", "k"))
		s.runOnce(OutcomeDone, "")
		for tenant, outcome := range map[string]string{"a": outcome, "other": ""} {
			err := s.do(Unschedule{Pool: "p", Tenant: tenant, Key: "k"})[0].(*UnscheduleResult).Err
			want(t, "reason", err.Reason, EntryNotFound)
			want(t, "outcome for "+tenant, err.meta("outcome"), outcome)
		}
	}
}

// finish runs n jobs, whose keys are the category and a number from first on.
func (s *story) finish(tenant, category string, first, n int) {
	s.Helper()
	for i := range n {
		s.plan(JobSpec{Tenant: tenant, Key: fmt.Sprint(category, first+i), Category: category, Relative: true})
		s.release(s.poll(1)[0].Permit.Token)
	}
}

func recordedKeys(s *State) (text string) {
	page, _ := s.ListFinished(s.t, "p", FinishedFilter{}, 100)
	for _, j := range page.Jobs {
		text += j.Tenant + "/" + j.Key + " "
	}
	return text
}

func TestACampaignEvictsNoRecordOfAnotherLane(t *testing.T) {
	p := recording(3)
	s := tell(t, p)
	s.finish("a", "code", 0, 3)
	s.finish("quiet", "news", 0, 1)
	s.finish("a", "news", 0, 10)
	want(t, "its own campaign", recordedKeys(s.State), "a/news9 a/news8 quiet/news0 a/code2 a/code1 a/code0 ")
	s.restoreFromSnapshot()
	s.finish("b", "news", 0, 10)
	want(t, "another's campaign", recordedKeys(s.State), "b/news9 b/news8 a/news9 a/code2 a/code1 a/code0 ")
	s.finish("b", "code", 0, 10)
	want(t, "a flood in the higher lane", recordedKeys(s.State), "b/code9 b/code8 b/news9 b/news8 a/news9 a/code2 ")

	p.Categories = map[string]string{"code": "bulk", "news": "bulk"}
	s.put(p)
	s.finish("b", "code", 10, 2)
	const edited = "b/code11 b/code10 b/code9 b/code8 a/news9 a/code2 "
	want(t, "records stay in their lane", recordedKeys(s.State), edited)

	s.move(MovePaused)
	s.move(MoveSealed)
	moved, err := s.Snapshot().Extract([]string{"p"})
	want(t, "error", err, nil)
	want(t, "after a move", recordedKeys(moved), edited)
}

func TestDeletingATenantDeletesItsRecordsInEveryLane(t *testing.T) {
	s := tell(t, recording(0))
	s.finish("a", "code", 0, 2)
	s.finish("b", "news", 0, 1)
	s.finish("a", "news", 0, 2)
	s.do(&DeleteTenant{Pool: "p", Tenant: "a"})
	for range 3 {
		s.wait(time.Minute)
	}
	want(t, "records", recordedKeys(restored(s, s.State)), "b/news0 ")
}

func TestLackOfMemoryDropsTheLargestTenantsLowestLaneFirst(t *testing.T) {
	s := tell(t, recording(0))
	s.finish("quiet", "news", 0, 1)
	s.finish("a", "code", 0, 3)
	s.finish("a", "news", 0, 2)
	for range 3 {
		s.dropHistory(s.pool(), finishedTable)
	}
	want(t, "records", recordedKeys(s.State), "a/code2 a/code1 quiet/news0 ")
}
