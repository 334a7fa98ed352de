package apitest

import (
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
	"github.com/admitd/admit/raftstore"
)

// Each decision about the pool is a line, whichever way it was asked for; others are not,
// and nothing is before that is wanted, nor after.
func TestADebuggedPoolIsLogged(t *testing.T) {
	h, _ := startWithPolicy(t)
	acquire := func(in *admitv1.AcquireRequest) *admitv1.Decision {
		t.Helper()
		resp, err := h.Acquire(Soon(t), in)
		if err != nil {
			t.Fatal(err)
		}
		return resp.GetDecision()
	}
	acquire(OTP("before"))
	got, err := h.Status.DebugPool(Soon(t), DebugOf("email", time.Minute))
	if err != nil || got.GetNodeId() != "n1" || got.GetDuration().AsDuration() != time.Minute {
		t.Fatalf("got %v, %v", got, err)
	}
	token := acquire(OTP("acme")).GetPermit().GetToken()
	for range 2 {
		acquire(&admitv1.AcquireRequest{Pool: "email", Tenant: "trial", Category: "otp"})
	}
	if _, err := h.Renew(Soon(t), &admitv1.RenewRequest{Tokens: []string{token}}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Release(Soon(t), &admitv1.ReleaseRequest{Token: token}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.NextDue(Soon(t), &admitv1.NextDueRequest{Pool: "email"}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Due.Schedule(Soon(t), &admitv1.ScheduleRequest{Pool: "email", Entries: []*admitv1.EntrySpec{{Tenant: "acme", Key: "very-private", Category: "otp"}}}); err != nil {
		t.Fatal(err)
	}
	h.Session(t, Soon(t)).ask(OTP("streaming"))
	for _, want := range [][]string{
		{"op=Acquire", "pool=email", "tenant=acme", "category=otp", "decision=GRANTED", "lane=", "cost=1", "index="},
		{"op=Acquire", "tenant=trial", "decision=SHED", "reason=TENANT_CAP", "limit=", "used=", "capacity="},
		{"op=Renew", "tenant=acme", "permits=1", "not_renewed=0"},
		{"op=Release", "tenant=acme", "decision=RELEASED"},
		{"op=NextDue", "claims="},
		{"op=Schedule", "entries=1"},
		{"op=Acquire", "tenant=streaming", "decision=GRANTED"},
	} {
		if found := h.Log.With(append(want, "msg=decided", "level=INFO")...); len(found) != 1 {
			t.Errorf("%v: got %d in %v", want, len(found), h.Log.With("msg=decided"))
		}
	}
	if found := append(h.Log.With("tenant=before"), append(h.Log.With(token), h.Log.With("very-private")...)...); len(found) > 0 {
		t.Errorf("got %v", found)
	}
	if _, err := h.Status.DebugPool(Soon(t), DebugOf("email", 0)); err != nil {
		t.Fatal(err)
	}
	acquire(OTP("after"))
	if len(h.Log.With("tenant=after")) > 0 || len(h.Log.With("decision logging stopped", "pool=email", "it was ended")) != 1 {
		t.Errorf("got %v", h.Log.Lines())
	}
}

func TestWhatCannotBeDebugged(t *testing.T) {
	h, store := startWithPolicy(t)
	for name, c := range map[string]struct {
		in   *admitv1.DebugPoolRequest
		want told
	}{
		"no pool":         {&admitv1.DebugPoolRequest{}, told{code: codes.InvalidArgument, fields: "pool"}},
		"too long":        {DebugOf("email", time.Hour+1), told{code: codes.InvalidArgument, fields: "duration"}},
		"before now":      {DebugOf("email", -1), told{code: codes.InvalidArgument, fields: "duration"}},
		"an unknown pool": {DebugOf("nowhere", time.Minute), told{code: codes.NotFound, reason: "POOL_NOT_FOUND"}},
	} {
		_, err := h.Status.DebugPool(Soon(t), c.in)
		if got := tell(t, err); got.code != c.want.code || got.fields != c.want.fields || c.want.reason != "" && got.reason != c.want.reason {
			t.Errorf("%s: got %+v", name, got)
		}
	}
	store.mu.Lock()
	store.fail = raftstore.ErrNoQuorum
	store.mu.Unlock()
	_, err := h.Status.DebugPool(Soon(t), DebugOf("email", time.Minute))
	if got := tell(t, err); got.reason != "NO_QUORUM" {
		t.Errorf("got %+v", got)
	}
}
