package apitest

import (
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestPausedKeysArePagedAndResumed(t *testing.T) {
	h, _ := startWithPolicy(t)
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	msg, _, err := policy.Load("keys", []byte(`pools: [{name: email, buckets: [{name: users, scope: KEY, key: user, capacity: 4, concurrent: true, adaptive: {}}]}]`))
	must(nil, err)
	must(h.Policy.ApplyPolicy(Soon(t), &admitv1.ApplyPolicyRequest{Policy: msg}))
	for _, user := range []string{"u3", "u1", "u2", "u4"} {
		resp, err := h.Acquire(Soon(t), &admitv1.AcquireRequest{Pool: "email", Tenant: "acme", Keys: map[string]string{"user": user}})
		must(nil, err)
		must(h.Release(Soon(t), &admitv1.ReleaseRequest{
			Token: resp.GetDecision().GetPermit().GetToken(), Outcome: admitv1.Outcome_OUTCOME_THROTTLED, RetryAfter: durationpb.New(10 * time.Minute),
		}))
	}
	resume := func(value string) error {
		key := &admitv1.KeyTarget{Bucket: "users", Tenant: "acme", Value: value}
		_, err := h.Policy.Resume(Soon(t), &admitv1.ResumeRequest{Pool: "email", Target: &admitv1.ResumeRequest_Key{Key: key}})
		return err
	}
	must(nil, resume("u2"))
	wantCode(t, "Resume without a value", resume(""), codes.InvalidArgument)

	var pages [][]string
	for req := (&admitv1.ListPausedKeysRequest{Pool: "email", PageSize: 2}); pages == nil || req.PageToken != ""; {
		page, err := h.Policy.ListPausedKeys(Soon(t), req)
		must(nil, err)
		var values []string
		for _, k := range page.GetKeys() {
			if values = append(values, k.GetValue()); k.GetPause().GetNextCallIn().AsDuration() < 5*time.Minute {
				t.Errorf("got %v, want most of 10 minutes left", k)
			}
		}
		if pages, req.PageToken = append(pages, values), page.GetNextPageToken(); req.PageToken != "" {
			_, err = h.Policy.ListPausedKeys(Soon(t), &admitv1.ListPausedKeysRequest{Pool: "email", Tenant: "globex", PageToken: req.PageToken})
			wantCode(t, "a token of another filter", err, codes.InvalidArgument)
		}
	}
	if want := [][]string{{"u1", "u3"}, {"u4"}}; !slices.EqualFunc(pages, want, slices.Equal) {
		t.Errorf("got %q, want %q", pages, want)
	}
}
