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

func TestAMissingJobSaysHowFarBackItsTenantsRecordsGo(t *testing.T) {
	p := recording(3)
	p.FinishedJobs.MaxAge = time.Hour
	s := tell(t, p)
	for i, job := range [][2]string{{"a", "code"}, {"quiet", "news"}, {"a", "news"}, {"a", "news"}, {"a", "news"}} {
		s.plan(JobSpec{Tenant: job[0], Category: job[1], Key: fmt.Sprint(i)})
		s.do(Unschedule{Pool: "p", Tenant: job[0], Key: fmt.Sprint(i)})
		s.wait(time.Minute)
	}
	horizons := func(tenant string, later time.Duration) string {
		page, _ := restored(s, s.State).ListFinished(s.t.Add(later), "p", FinishedFilter{Tenant: tenant, Key: "2"}, 1)
		var text string
		for _, h := range page.Horizons {
			text += fmt.Sprint(h.Lane, " ", h.Since.Sub(birth), ";")
		}
		return text
	}
	want(t, "the tenant that lost a record", horizons("a", 0), "bulk 3m0s;urgent 0s;")
	want(t, "a smaller tenant", horizons("quiet", 0), "bulk 1m0s;")
	want(t, "a tenant without records", horizons("other", 0), "")
	want(t, "before expired records are dropped", horizons("a", 58*time.Minute), "bulk 4m0s;")

	_, notFound := s.GetJob("p", "quiet", "2")
	for _, err := range []*Error{notFound, s.do(&RunNow{Pool: "p", Tenant: "quiet", Key: "2"})[0].(*RunNowResult).Err} {
		want(t, "message", err.Message, "there is no such entry; the tenant's records of finished jobs go back at least 4m0s in lane bulk, so it may have ended earlier or in another lane")
		want(t, "what the digest covers", fmt.Sprint(err.Meta), "[pool p tenant quiet key 2]")
	}
}

func TestAnUpgradeChargesReceiptsAndRecordsAsPacked(t *testing.T) {
	s := tellAt(t, Level10, recording(0))
	const jobs = 200
	for i := range jobs {
		s.plan(JobSpec{Tenant: "acme", Key: fmt.Sprintf("june/%07d", i), Dedupe: true})
		s.release(s.poll(1)[0].Permit.Token)
	}
	check := func(level string, receipt, record int64) {
		for _, state := range []*State{s.State, restored(t, s.State)} {
			all := state.pools.byName("p").allRows()
			want(t, "a receipt at "+level, all.jobKeyBytes(true)/jobs, receipt)
			want(t, "a record at "+level, all.bytes(finishedTable)/jobs, record)
		}
	}
	check("level 10", 128, 336)
	s.do(Upgrade{Level: Level11})
	check("level 11", 48, 90)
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
