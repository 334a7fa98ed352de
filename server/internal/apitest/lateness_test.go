package apitest

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/expfmt"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestLatenessIsExportedAndHeldRowsNameTheirLimit(t *testing.T) {
	store := StoreWith(t, `pools: [{name: email, retry: {base: 10h, max: 10h}}]`)
	h := start(t, store)
	wait := func(d time.Duration) {
		store.mu.Lock()
		defer store.mu.Unlock()
		store.at, store.wall = store.at.Add(d), store.wall.Add(d)
	}
	wantMetrics := func(lines ...string) {
		t.Helper()
		var got strings.Builder
		for _, f := range Gather(t, h.Reg) {
			if strings.HasPrefix(f.GetName(), "admit_job_") {
				Succeeds(expfmt.MetricFamilyToText(&got, f))(t)
			}
		}
		for _, line := range lines {
			if !strings.Contains(got.String(), "\nadmit_job_"+line+"\n") {
				t.Errorf("the scrape lacks %s:\n%s", line, &got)
			}
		}
	}
	run := func(outcome admitv1.Outcome) {
		t.Helper()
		claim := Succeeds(h.NextDue(Soon(t), &admitv1.NextDueRequest{Pool: "email", MaxItems: 1}))(t).GetClaims()[0]
		wait(2 * time.Second)
		Succeeds(h.Release(Soon(t), &admitv1.ReleaseRequest{Token: claim.GetPermit().GetToken(), Outcome: outcome}))(t)
	}
	wantMetrics(`start_delay_seconds_count{lane="default",pool="email"} 0`, `oldest_due_seconds{lane="default",pool="email",reason="RETRYING"} 0`)

	schedule := &admitv1.ScheduleRequest{Pool: "email"}
	for _, key := range []string{"delivered", "failing", "stuck"} {
		schedule.Entries = append(schedule.Entries, &admitv1.EntrySpec{Tenant: "acme", Key: key, LockKey: "endpoint", Ordered: true})
	}
	Succeeds(h.Due.Schedule(Soon(t), schedule))(t)
	wait(time.Minute)
	run(admitv1.Outcome_OUTCOME_DONE)
	run(admitv1.Outcome_OUTCOME_FAILED)
	wait(16*time.Minute - 64*time.Second)
	wantMetrics(
		`start_delay_seconds_bucket{lane="default",pool="email",le="30"} 0`,
		`start_delay_seconds_bucket{lane="default",pool="email",le="60"} 1`,
		`start_delay_seconds_bucket{lane="default",pool="email",le="120"} 2`,
		`start_delay_seconds_sum{lane="default",pool="email"} 122`,
		`completion_seconds_count{lane="default",pool="email"} 1`,
		`completion_seconds_sum{lane="default",pool="email"} 62`,
		`oldest_due_seconds{lane="default",pool="email",reason="LOCK_BUSY"} 960`,
		`oldest_due_seconds{lane="default",pool="email",reason="RETRYING"} 960`,
		`oldest_due_seconds{lane="default",pool="email",reason="WORKER_WAIT"} 0`,
	)

	top := Succeeds(h.Status.TopShed(Soon(t), &admitv1.TopShedRequest{Pool: "email"}))(t).GetTenants()[0].GetHeld()
	stream := Succeeds(h.Status.GetShedding(Soon(t), &admitv1.GetSheddingRequest{Pool: "email"}))(t)
	all := Succeeds(stream.Recv())(t).GetShedding().GetHeld()
	polled := Succeeds(h.NextDue(Soon(t), &admitv1.NextDueRequest{Pool: "email", MaxItems: 1}))(t).GetShedding().GetHeld()
	for call, rows := range map[string][]*admitv1.HeldTenant{"TopShed": top, "GetShedding": all, "NextDue": polled} {
		if len(rows) != 1 || rows[0].GetLimit() != "lock_key" {
			t.Errorf("%s returned %v, want one row with the limit lock_key", call, rows)
		}
	}
}
