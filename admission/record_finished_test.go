package admission

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

func (s *story) finishedJobs(f FinishedFilter) (text string) {
	page, _ := restored(s, s.State).ListFinished(s.t, "p", f, 100)
	for _, j := range page.Jobs {
		text += fmt.Sprintf("%s/%s %s %d %s%s;", j.Tenant, j.Key, j.Outcome, j.Attempts, j.WorkerID, j.FailureCode)
	}
	return text
}

func TestEveryEndOfAJobIsRecorded(t *testing.T) {
	s := tell(t, PoolPolicy{FinishedJobs: FinishedJobsPolicy{Enabled: true, MaxAge: time.Hour}})
	claim := func() Token { return s.claimFor(1, func(q *NextDue) { q.WorkerID = "w" }).Claims[0].Permit.Token }
	s.plan(in(0, "a", "retried"))
	s.release(claim(), with(OutcomeFailed))
	want(t, "before its retry", s.finishedJobs(FinishedFilter{}), "")
	s.wait(time.Minute)
	token := claim()
	s.wait(time.Second)
	s.release(token)
	page, _ := s.ListFinished(s.t, "p", FinishedFilter{Tenant: "a", Key: "retried"}, 1)
	j := page.Jobs[0]
	want(t, "times", [3]Wall{j.DueAt, j.StartedAt, j.FinishedAt}, [3]Wall{birth, birth.Add(time.Minute), s.w})

	s.plan(in(0, "a", "running"), in(time.Hour, "b", "queued"))
	token = claim()
	s.do(Unschedule{Pool: "p", Tenant: "a", Key: "running"}, Unschedule{Pool: "p", Tenant: "b", Key: "queued"})
	s.release(token)
	s.plan(JobSpec{Tenant: "a", Key: "late", Relative: true, DeadlineIn: time.Second})
	s.wait(time.Second)
	want(t, "tenant a", s.finishedJobs(FinishedFilter{Tenant: "a"}), "a/late DEAD 0 admit.deadline_exceeded;a/running CANCELLED 1 w;a/retried DONE 2 w;")
	s.redrive(Redrive{Limit: 1})
	s.release(claim())
	want(t, "redriven", s.finishedJobs(FinishedFilter{Key: "late"}), "a/late DONE 1 wadmit.deadline_exceeded;")
	want(t, "a later page", s.finishedJobs(FinishedFilter{Before: 4}), "b/queued CANCELLED 0 ;a/running CANCELLED 1 w;a/retried DONE 2 w;")
	s.wait(time.Hour)
	want(t, "records after max_age", s.pool().finished.Snapshot().Len(), 0)
}

func TestAFloodOfJobsEvictsOnlyItsOwnRecords(t *testing.T) {
	s := tell(t, PoolPolicy{FinishedJobs: FinishedJobsPolicy{Enabled: true, MaxCount: 3}})
	for i, tenant := range append([]string{"quiet"}, slices.Repeat([]string{"flood"}, 20)...) {
		s.plan(in(0, tenant, fmt.Sprint(i)))
		s.release(s.poll(1)[0].Permit.Token)
	}
	want(t, "records", s.finishedJobs(FinishedFilter{}), "flood/20 DONE 1 ;flood/19 DONE 1 ;quiet/0 DONE 1 ;")
}

func TestJobURLsAreChecked(t *testing.T) {
	for template, valid := range map[string]bool{
		"https://logs.example/{pool}?q={tenant}+{key}": true, "http://logs:3000#{key}": true,
		"javascript://%0aalert(1)": false, "https://{tenant}.example/": false, "https:///{key}": false, "logs.example/{key}": false,
		"https://logs.example/{id}": false, "https://logs.example/a b": false,
	} {
		want(t, template, len(Policy{Pools: []PoolPolicy{{Name: "p", JobURL: template}}}.Validate()) == 0, valid)
	}
}
