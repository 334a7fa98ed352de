package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/url"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/admitd/admit/client"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// defaultLog returns what slog's default logger prints during run.
func defaultLog(run func()) string {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	run()
	log.SetOutput(os.Stderr) // waits for a write in progress
	return logged.String()
}

func TestAPanicFailsOnlyTheJobsWithoutAResult(t *testing.T) {
	var nilError *url.Error
	for name, tc := range map[string]struct {
		end          func(*client.Claim) error
		want, logged string
	}{
		"panic":             {func(*client.Claim) error { panic("boom") }, "a:DONE b:FAILED c:FAILED", "worker_result_test.go"},
		"Goexit":            {func(*client.Claim) error { runtime.Goexit(); return nil }, "a:DONE b:FAILED c:FAILED", "worker_result_test.go"},
		"a nil error":       {func(*client.Claim) error { return nilError }, "a:DONE b:FAILED c:FAILED", "url.(*Error).Unwrap"},
		"a job's nil error": {func(c *client.Claim) error { c.Fail(nilError); return nil }, "a:DONE b:FAILED c:DONE", "url.(*Error).Unwrap"},
	} {
		t.Run(name, func(t *testing.T) {
			logged := defaultLog(func() {
				handleOnce(t, func(batch []*client.Claim) error {
					batch[0].SetDone()
					return tc.end(batch[1])
				}, tc.want)
			})
			if !strings.Contains(logged, "the handler panicked") || !strings.Contains(logged, tc.logged) {
				t.Errorf("logged %q, want a stack with %s", logged, tc.logged)
			}
		})
	}
}

func TestAWorkerWithoutLogReportsOnlyTrouble(t *testing.T) {
	runFor := func(t *testing.T, c *client.Client) {
		r := start(t, &client.Worker{Client: c, Pool: "email", Handler: func(context.Context, *client.Claim) error { return nil }})
		time.Sleep(time.Minute)
		r.drain(t)
	}
	healthy := &fake{onNextDue: func(_ context.Context, n int, _ *admitv1.NextDueRequest) ([]*admitv1.Claim, error) {
		return claims(n, max(1-n, 0)), nil
	}}
	if logged := defaultLog(func() { inBubble(t, healthy, runFor) }); logged != "" || len(noted(healthy, &healthy.releases)) != 1 {
		t.Errorf("a healthy worker logged %q, want one job and no log", logged)
	}
	logged := defaultLog(func() {
		inBubble(t, &fake{}, func(t *testing.T, _ *client.Client) {
			c := dialled(t, "127.0.0.1:1", nil)
			defer c.Close()
			runFor(t, c)
		})
	})
	if !strings.Contains(logged, "nobody is at 127.0.0.1:1") {
		t.Errorf("a worker with a wrong address logged %q", logged)
	}
}

func TestAPermanentRefusalEndsOnlyItsJob(t *testing.T) {
	shed := func(reason admitv1.Reason) *admitv1.ScheduleResult {
		return &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_SHED, Reason: reason}
	}
	rejected := func(reason string) *admitv1.ScheduleResult {
		return &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_ERROR, Error: &admitv1.ItemError{Reason: reason}}
	}
	refused := func(results ...*admitv1.ScheduleResult) error {
		accepted := &admitv1.ScheduleResult{Status: admitv1.ScheduleResult_STATUS_SCHEDULED}
		return &client.ScheduleError{Entries: make([]*admitv1.EntrySpec, len(results)+1), Results: append(results, accepted)}
	}
	withDedupe := func(err error) error {
		jobs := err.(*client.ScheduleError).Entries
		jobs[len(jobs)-1] = &admitv1.EntrySpec{Dedupe: true}
		return err
	}
	oversized, full := shed(admitv1.Reason_REASON_NEVER_GRANTABLE), shed(admitv1.Reason_REASON_QUEUE_FULL)
	for _, tc := range []struct {
		err  error
		want string
	}{
		{refused(oversized), "DEAD"},
		{refused(rejected("INVALID_FIELD"), rejected("UNKNOWN_CATEGORY"), rejected("UNKNOWN_TENANT")), "DEAD"},
		{fmt.Errorf("%w: %w", errors.New("fan out"), errors.Join(refused(oversized), refused(oversized))), "DEAD"},
		{withDedupe(refused(rejected("UNKNOWN_TENANT"))), "FAILED"},
		{&client.ScheduleError{Entries: []*admitv1.EntrySpec{{}}, Results: []*admitv1.ScheduleResult{oversized}}, "FAILED"},
		{refused(full), "FAILED"},
		{refused(oversized, full), "FAILED"},
		{refused(rejected("POOL_MOVED")), "FAILED"},
		{errors.Join(refused(oversized), errors.New("HTTP 503")), "FAILED"},
		{client.Throttled{Err: refused(oversized)}, "THROTTLED"},
	} {
		handleOnce(t, func(batch []*client.Claim) error {
			batch[0].Fail(tc.err)
			return nil
		}, "a:"+tc.want+" b:DONE c:DONE")
	}
	handleOnce(t, func([]*client.Claim) error { return refused(oversized) }, "a:FAILED b:FAILED c:FAILED")
}
