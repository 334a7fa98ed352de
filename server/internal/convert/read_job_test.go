package convert

import (
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestJobControlIsValidated(t *testing.T) {
	schedule := func(e *admitv1.EntrySpec) proto.Message {
		e.Tenant, e.Key = "t", "k"
		return &admitv1.ScheduleRequest{Pool: "p", Entries: []*admitv1.EntrySpec{e}}
	}
	release := func(outcome admitv1.Outcome, code string) proto.Message {
		return &admitv1.ReleaseRequest{Token: goodToken, Outcome: outcome, FailureCode: code}
	}
	every, failed := &admitv1.EntrySpec_Every{Every: durationpb.New(time.Minute)}, admitv1.Outcome_OUTCOME_FAILED
	for _, c := range []struct {
		request proto.Message
		fields  string
	}{
		{schedule(&admitv1.EntrySpec{LockKey: "l", Ordered: true, Keys: map[string]string{"user": "u"}}), ""},
		{schedule(&admitv1.EntrySpec{LockKey: "a\tb", Ordered: true}), "entries[0].lock_key"},
		{schedule(&admitv1.EntrySpec{Ordered: true}), "entries[0].ordered"},
		{schedule(&admitv1.EntrySpec{LockKey: "l", Ordered: true, Recurrence: every}), "entries[0].ordered"},
		{schedule(&admitv1.EntrySpec{MaxHold: durationpb.New(time.Millisecond)}), "entries[0].max_hold"},
		{schedule(&admitv1.EntrySpec{CatchUp: admitv1.CatchUp_CATCH_UP_LATEST, Recurrence: every}), ""},
		{schedule(&admitv1.EntrySpec{CatchUp: admitv1.CatchUp_CATCH_UP_LATEST}), "entries[0].catch_up"},
		{schedule(&admitv1.EntrySpec{CatchUp: 9, Recurrence: every}), "entries[0].catch_up"},
		{release(failed, strings.Repeat("x", 128)), ""},
		{release(failed, strings.Repeat("x", 129)), "failure_code"},
		{release(failed, "connection refused"), "failure_code"},
		{release(failed, "admit.revoked"), "failure_code"},
		{release(admitv1.Outcome_OUTCOME_UNSPECIFIED, "Timeout"), "failure_code"},
		{&admitv1.ReleaseRequest{Token: goodToken, Outcome: admitv1.Outcome_OUTCOME_NOT_STARTED, KeepAttempt: true}, ""},
		{&admitv1.ReleaseRequest{Token: goodToken, Outcome: failed, KeepAttempt: true}, "keep_attempt"},
		{&admitv1.PurgeDeadRequest{Pool: "p", Filter: &admitv1.DeadFilter{ExactKey: true}}, "filter.exact_key"},
		{&admitv1.ListEntriesRequest{Pool: "p", State: admitv1.EntryState_ENTRY_STATE_DEAD}, "state"},
		{&admitv1.RevokePermitsRequest{Pool: "p", Target: &admitv1.RevokePermitsRequest_WorkerId{WorkerId: "w"}}, ""},
		{&admitv1.RevokePermitsRequest{Pool: "p", Target: &admitv1.RevokePermitsRequest_WorkerId{}}, "target"},
		{&admitv1.RevokePermitsRequest{Pool: "p", Target: &admitv1.RevokePermitsRequest_Fence{}}, "fence"},
	} {
		if got := fieldsOf(read(c.request)); got != c.fields {
			t.Errorf("%v: refused %q, want %q", c.request, got, c.fields)
		}
	}
}
