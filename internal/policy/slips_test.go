package policy_test

import (
	"strings"
	"testing"

	"github.com/admitd/admit/internal/policy"
)

func TestASlipGetsOneMessageWithItsFix(t *testing.T) {
	inBucket := func(fields string) string { return "buckets: [{name: b, scope: POOL, " + fields + "}]" }
	for pool, want := range map[string]string{
		inBucket("rate: 100/min"):                      "write capacity: 100, refill: 100, period: 1m",
		inBucket("limit: 5 per 15 Minutes"):            "write capacity: 5, refill: 5, period: 15m",
		inBucket("capacity: 10, refill: 10r/s"):        "write capacity: 10, refill: 10, period: 1s",
		inBucket("rpm: 60"):                            "write capacity: 60, refill: 60, period: 1m",
		inBucket("rate: 7/day"):                        "write capacity: 7, refill: 7, period: 1d",
		inBucket("rate: 7/month"):                      "refill: COUNT",
		inBucket("burst: 5, refill: 1, period: 1s"):    `did you mean "capacity"?`,
		inBucket("capacity: 100, period: 1m"):          "refill: missing: add the tokens gained in each period",
		inBucket("capacity: 1, refill: 0, period: 1m"): `got "0"`,
		"rate: 100/min":                                "buckets: [{name: rate, scope: TENANT, capacity: 100, refill: 100, period: 1m}]",
		"max_active: 3/s":                              "give the pool buckets",
	} {
		_, _, err := policy.Load("p.yaml", []byte("pools: [{name: a, "+pool+"}]"))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%s: got %v, want one line with %s", pool, err, want)
		}
		if fix, ok := strings.CutPrefix(want, "write "); ok {
			if _, _, err := policy.Load("p.yaml", []byte("pools: [{name: a, "+inBucket(fix)+"}]")); err != nil {
				t.Errorf("the fix for %s is invalid: %v", pool, err)
			}
		}
	}
}
