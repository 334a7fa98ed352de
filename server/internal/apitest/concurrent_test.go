package apitest

import (
	"strings"
	"testing"

	"github.com/admitd/admit/internal/policy"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestConcurrentBucketsAreReported(t *testing.T) {
	h, _ := startWithPolicy(t)
	msg, _, err := policy.Load("caps", []byte(`
pools:
- name: email
  buckets:
  - {name: input, scope: POOL, capacity: 100, concurrent: true, meter: input}
  - {name: per-user, scope: KEY, key: user, capacity: 1, concurrent: true, charge: PERMIT}`))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := h.Policy.ApplyPolicy(Soon(t), &admitv1.ApplyPolicyRequest{Policy: msg}); err != nil {
		t.Fatal(err)
	}
	if _, err := h.Acquire(Soon(t), metered("u1")); err != nil {
		t.Fatal(err)
	}
	again, err := h.Acquire(Soon(t), metered("u1"))
	if shed := again.GetDecision().GetShed(); shed.GetReason() != admitv1.Reason_REASON_KEY_CAP || shed.GetBlocking()[0].GetHolders() != 1 {
		t.Errorf("the same user again: %v, %v", again, err)
	}
	health, err := h.Status.QueueHealth(Soon(t), &admitv1.QueueHealthRequest{Pool: "email"})
	if err != nil || !health.GetPools()[0].GetBuckets()[0].GetConcurrent() {
		t.Errorf("health: %v, %v", health, err)
	}
	if got, want := scrape(t, h.Reg), `admit_bucket_held{bucket="input",pool="email"} 30`; !strings.Contains(got, want) {
		t.Errorf("%s is missing in\n%s", want, got)
	}
}
