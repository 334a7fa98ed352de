package conformance

import (
	"strings"
	"time"
)

// An equal Schedule during a run adds one run after it, unless it has rerun: false.
func scheduleDuringRun(f *fixture) {
	job := scheduleNow("job")
	f.do(command{Op: "work", ID: "worker", Concurrency: 2})
	f.do(job, "job ok", "job#1 started")
	f.do(job, "job ok")
	// The free handler gets a later job, so the second run is waiting for the first.
	other := scheduleNow("other")
	f.do(other, "other ok", "other#1 started")
	other.Rerun = new(false)
	f.do(other, "other ok")
	f.finish("other#1", "done")
	f.expectEntry("other", "gone")
	f.finish("job#1", "done", "job#1 started")
	f.do(command{Op: "finish", ID: "job#1", Outcome: "done"})
	f.expectEntry("job", "gone")
	f.stopWorker()
}

// nextRun is the time that the drivers' outcomes "snoozed_until" and "again" name.
var nextRun = time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC)

// A handler's snooze or next run keeps the job, spends no attempt and pauses nothing.
func nextRuns(f *fixture) {
	f.do(command{Op: "work", ID: "worker", Concurrency: 1})
	for outcome, want := range map[string]time.Time{"snoozed": time.Now().Add(time.Hour), "snoozed_until": nextRun, "again": nextRun} {
		f.do(scheduleNow(outcome), outcome+" ok", outcome+"#1 started")
		f.finish(outcome+"#1", outcome)
		f.expectEntry(outcome, "QUEUED")
		if e := f.entry(outcome); e.GetAttempts() != 0 || e.GetDueAt().AsTime().Sub(want).Abs() > 10*time.Minute {
			f.t.Errorf("%s: got %v, want it due at %v without an attempt", outcome, e, want)
		}
	}
	f.stopWorker()
	f.expectDecision("other", "granted")
}

// An outcome or an error that a handler returns counts as if it were raised.
func returnedOutcomes(f *fixture) {
	f.do(command{Op: "work", ID: "worker", Concurrency: 1})
	for outcome, want := range map[string]string{"returns_snooze": "QUEUED", "returns_error": "QUEUED FAILED"} {
		f.do(scheduleNow(outcome), outcome+" ok", outcome+"#1 started")
		f.finish(outcome+"#1", outcome)
		f.expectEntry(outcome, want)
	}
	f.stopWorker()
}

// A snooze with a refund leaves the tenant its quota of one run, and a plain one spends it.
func refundedSnooze(f *fixture) {
	f.do(command{Op: "work", ID: "worker", Concurrency: 1})
	for _, step := range [][2]string{{"refunded", "granted"}, {"snoozed", "TENANT_RATE"}} {
		outcome := step[0]
		f.do(scheduleNow(outcome), outcome+" ok", outcome+"#1 started")
		f.finish(outcome+"#1", outcome)
		f.expectEntry(outcome, "QUEUED")
		f.expectDecision("other", step[1])
		if e := f.entry(outcome); time.Until(e.GetDueAt().AsTime()) < 50*time.Minute {
			f.t.Errorf("%s: got %v, want it due in an hour", outcome, e)
		}
	}
	f.stopWorker()
}

// A refusal to schedule ends the handler's job only if its retry would repeat a job that was accepted.
func refusedFanOut(dedupe bool, want string) func(*fixture) {
	return func(f *fixture) {
		f.schedule("job")
		f.do(command{Op: "fan_out", ID: "worker", Concurrency: 1, Dedupe: dedupe})
		f.expectEntry("job", want)
		f.stopWorker()
	}
}

// The call returns while a job of the tenant is running.
func deletionFromOwnJob(f *fixture) {
	f.schedule("close")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1}, "close#1 started")
	f.do(command{Op: "delete", ID: "deletion"}, "deletion ok")
	f.finish("close#1", "done")
	f.stopWorker()
}

// A running worker outlasts a node that rejects its token for a while, and its finished job does not run again.
func lateToken(f *fixture) {
	f.schedule("job")
	f.do(command{Op: "work", ID: "worker", Concurrency: 2}, "job#1 started")
	f.injectFault()
	time.Sleep(tokenLateBy / 2)
	f.finish("job#1", "done")
	f.expectEntry("job", "gone")
	f.do(scheduleNow("next"), "next ok", "next#1 started")
	f.finish("next#1", "done")
	f.stopWorker()
}

// A bulk call fails if any job is refused, and its error has every result.
func refusedJobs(f *fixture) {
	f.do(command{Op: "bulk", ID: "k", Count: 2}, "k ok")
	got := strings.ReplaceAll(f.ask(command{Op: "bulk", ID: "k", Count: 4}), "'", `"`)
	const want = `k UNCHANGED UNCHANGED SHED SHED: 2 of 4 jobs were refused; the first is "k2": `
	if !strings.HasPrefix(got, want) || !strings.HasSuffix(got, "QUEUE_FULL") {
		f.t.Errorf("got %s, want %sQUEUE_FULL", got, want)
	}
}

// RunNow reports a running job, and is not repeated after a lost response.
func runNow(f *fixture) {
	now := command{Op: "run_now", ID: "job"}
	expectError := func(part string) {
		f.t.Helper()
		if got := f.ask(now); !strings.HasPrefix(got, "job error") || !strings.Contains(got, part) {
			f.t.Fatalf("got %s, want an error with %q", got, part)
		}
	}
	expectError("no such")
	f.do(command{Op: "schedule", ID: "job", At: time.Now().Add(time.Hour).Unix()}, "job ok")
	f.proxy.holdNext("RunNow").drop()
	expectError("connection lost")
	f.do(now, "job QUEUED", "job ok")
	f.do(command{Op: "work", ID: "worker", Concurrency: 1}, "job#1 started")
	f.do(now, "job RUNNING", "job ok")
	f.finish("job#1", "done")
	f.expectEntry("job", "gone")
	f.stopWorker()
}
