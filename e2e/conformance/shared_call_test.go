package conformance

import (
	"fmt"
	"strings"
	"time"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

const (
	sharedCalls = "finished_jobs: {}, lanes: [{name: bulk, batch: {size: 3, shared: true}}], " +
		"buckets: [{name: provider, scope: POOL, capacity: 10, period: 1s, sliding: true, charge: PERMIT}]"
	welcomeCall = "welcome#1+welcome#1+welcome#1"
)

var callTenants = []string{"acme", "globex", "initech"}

// startSharedCall starts one call in which three tenants have the same key. Its handler fails acme's job as DEAD.
func (f *fixture) startSharedCall() {
	req := &admitv1.ScheduleRequest{Pool: f.pool}
	for _, tenant := range callTenants {
		req.Entries = append(req.Entries, &admitv1.EntrySpec{Tenant: tenant, Key: "welcome", MaxAttempts: 1})
	}
	_, err := f.admin.Schedule(f.t.Context(), req)
	check(f.t, err)
	f.do(command{Op: "calls", ID: "worker", TTL: shortTTL}, welcomeCall+" started")
}

func (f *fixture) welcomeOf(tenant string) *admitv1.Entry {
	resp, err := f.admin.DueWork().GetEntry(f.t.Context(), &admitv1.GetEntryRequest{Pool: f.pool, Tenant: tenant, Key: "welcome"})
	check(f.t, err)
	return resp.GetEntry()
}

// expectFinished waits until the finished jobs of the call are as listed, such as "acme:DEAD globex:DONE".
func (f *fixture) expectFinished(want string) {
	f.t.Helper()
	f.eventually("the outcomes", want, func() string {
		var outcomes []string
		for _, tenant := range callTenants {
			resp, err := f.admin.DueWork().ListFinished(f.t.Context(), &admitv1.ListFinishedRequest{Pool: f.pool, Tenant: tenant})
			check(f.t, err)
			for _, job := range resp.GetJobs() {
				outcomes = append(outcomes, fmt.Sprint(tenant, ":", strings.TrimPrefix(job.GetOutcome().String(), "OUTCOME_")))
			}
		}
		return strings.Join(outcomes, " ")
	})
}

// Each job of a shared call has its own renewals and result. Revoking one neither interrupts the handler nor makes it hung.
func sharedCall(f *fixture) {
	const hungAfter = 5 * time.Second
	f.startSharedCall()
	target := &admitv1.RevokePermitsRequest_Fence{Fence: f.welcomeOf("initech").GetFence()}
	_, err := f.admin.Policy().RevokePermits(f.t.Context(), &admitv1.RevokePermitsRequest{Pool: f.pool, Target: target})
	check(f.t, err)
	f.do(command{Op: "stop"}, "stopping")
	time.Sleep(shortTTL*time.Second + hungAfter)
	f.do(command{Op: "stop"}, "stopping") // a worker that had abandoned the handler would have returned by now
	f.finish(welcomeCall, "done", "worker ok")
	f.expectFinished("acme:DEAD globex:DONE initech:DEAD")
}

// A cancel of one job neither interrupts the handler nor changes the others' results.
func cancelInSharedCall(f *fixture) {
	f.startSharedCall()
	_, err := f.admin.DueWork().Unschedule(f.t.Context(), &admitv1.UnscheduleRequest{Pool: f.pool, Tenant: "initech", Key: "welcome"})
	check(f.t, err)
	f.do(command{Op: "stop"}, "stopping")
	time.Sleep(shortTTL * time.Second / 2) // until a renewal has told the worker
	f.finish(welcomeCall, "done", "worker ok")
	f.expectFinished("acme:DEAD globex:DONE initech:CANCELLED")
}

// A 429 for a shared call spends no attempt of the jobs that have no result of their own.
func throttledSharedCall(f *fixture) {
	f.startSharedCall()
	f.do(command{Op: "stop"}, "stopping")
	f.finish(welcomeCall, "throttled", "worker ok")
	f.expectFinished("acme:DEAD")
	for _, tenant := range callTenants[1:] {
		if job := f.welcomeOf(tenant); job.GetState() == admitv1.EntryState_ENTRY_STATE_CLAIMED || job.GetAttempts() != 0 {
			f.t.Errorf("the job of %s is %v, want it to wait without an attempt", tenant, job)
		}
	}
}

// A snooze or a next run applies to the jobs of a shared call that have no result of their own.
func sharedCallRunsAgain(outcome string) func(*fixture) {
	return func(f *fixture) {
		f.startSharedCall()
		f.do(command{Op: "stop"}, "stopping")
		f.finish(welcomeCall, outcome, "worker ok")
		if job := f.welcomeOf("acme"); job.GetState() != admitv1.EntryState_ENTRY_STATE_DEAD {
			f.t.Errorf("the job of acme is %v, want it dead", job)
		}
		for _, tenant := range callTenants[1:] {
			if job := f.welcomeOf(tenant); job.GetDueAt().AsTime().Sub(nextRun).Abs() > time.Minute || job.GetAttempts() != 0 {
				f.t.Errorf("the job of %s is %v, want it due at %v without an attempt", tenant, job, nextRun)
			}
		}
	}
}
