package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/admitd/admit/admission"
	"github.com/admitd/admit/internal/policy"
)

// poolWithBucket returns a policy whose only bucket, b, has those fields.
func poolWithBucket(bucket, rest string) []byte {
	return fmt.Appendf(nil, "pools: [{name: p, buckets: [{name: b, %s}], %s}]", bucket, rest)
}

func TestConcurrentBucketsAreValidated(t *testing.T) {
	for _, c := range []struct{ bucket, rest, want string }{
		{"", "", "buckets[0].capacity"},
		{"capacity: 2, refill: 1, period: 1s", "", "buckets[0].concurrent"},
		{"capacity: 2, adaptive: {min: 3}", "", "buckets[0].adaptive.min"},
		{"capacity: 2, adaptive: {min: 0}", "", "buckets[0].adaptive.min"},
		{"capacity: 2, window: DAY", "", "buckets[0].concurrent"},
		{"capacity: 2, one_shot: true", "", "buckets[0].concurrent"},
		{"capacity: 2, share: {max: 1}", "", "no share on a concurrent bucket"},
		{"capacity: 2", "envoy: {rules: [{name: r, match: {k: v}, buckets: [b]}]}", "a bucket that is not concurrent"},
		{"capacity: 2", "tenants: {overrides: [{id: a, buckets: {b: {refill: 1}}}]}", "since the bucket is concurrent"},
	} {
		_, _, err := policy.Load("p.yaml", poolWithBucket("scope: TENANT, concurrent: true, "+c.bucket, c.rest))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestConcurrentBucketsAreLinted(t *testing.T) {
	for _, c := range []struct{ bucket, rest, want string }{
		{"", "", "set charge: PERMIT"},
		{"meter: gpu", "", "work without costs[gpu]"},
		{"charge: PERMIT", "fairness: {protect: true}", "no tokens of a concurrent bucket"},
		{"charge: PERMIT", "", "[]"},
		{"meter: gpu, charge: COST", "", "[]"},
	} {
		advice, err := policy.Lint("p.yaml", poolWithBucket("scope: POOL, capacity: 2, concurrent: true, "+c.bucket, c.rest))
		if err != nil || !strings.Contains(fmt.Sprint(advice), c.want) {
			t.Errorf("%+v: got %v, %v", c, advice, err)
		}
	}
}

func TestEffectsOfConcurrentBuckets(t *testing.T) {
	load := func(bucket string) admission.Policy {
		_, p, err := policy.Load("p.yaml", poolWithBucket("scope: POOL, "+bucket, ""))
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	const four, rate = "capacity: 4, concurrent: true", "capacity: 4, refill: 1, period: 1s"
	for _, c := range []struct{ was, is, want string }{
		{four, "capacity: 2, concurrent: true", "bucket b allows 2 at once, was 4: live permits keep what they hold"},
		{four, four + ", adaptive: {}", "bucket b allows 1 to 4 at once and starts at the lowest, was 4: live permits keep what they hold"},
		{four + ", adaptive: {min: 2}", four, "bucket b allows 4 at once, was 2 to 4 at once"},
		{rate, four, "bucket b allows 4 at once, counting live permits, was 1 in 1s"},
		{four, rate, "bucket b starts full and allows 1 in 1s, was 4 at once"},
		{four, four + ", charge: PERMIT", "bucket b charges 1 per permit, was the cost"},
	} {
		if got := policy.Effects(load(c.was), load(c.is), map[string]policy.Live{"p": {}}); len(got) != 1 || got[0].Text != c.want {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

func TestAdaptiveBucketsAreValidated(t *testing.T) {
	for _, c := range []struct{ bucket, rest, want string }{
		{"refill: 1, period: 1s", "", "concurrent: true beside it"},
		{"concurrent: true", "lanes: [{name: high}, {name: low, leave_tokens: {b: 1}}]", "a bucket that is not adaptive"},
	} {
		_, _, err := policy.Load("p.yaml", poolWithBucket("scope: POOL, capacity: 4, adaptive: {}, "+c.bucket, c.rest))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
