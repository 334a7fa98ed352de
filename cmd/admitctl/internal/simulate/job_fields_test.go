package simulate

import (
	"fmt"
	"testing"
)

// Each case is 100 jobs that arrive at once, and 10 workers for a minute.
func TestJobFields(t *testing.T) {
	const (
		polls   = "kind: long_poll"
		waits   = "kind: wait, max_wait: 1m, streams: [s]"
		perUser = "buckets: [{name: b, scope: KEY, key: user, capacity: 2, window: DAY}]"
	)
	for name, c := range map[string]struct {
		pool, stream, workers string
		grants, givenUp       int
	}{
		"keys":                        {perUser, "keys: {user: [a, b, c]}", polls, 6, 0},
		"one lock":                    {"", "lock_key: a, work: 7s", polls, 9, 0},
		"three locks":                 {"", "lock_key: {prefix: a, count: 3}, work: 7s", polls, 27, 0},
		"a lock for two":              {"lock_max_active: 2", "lock_key: a, work: 7s", polls, 18, 0},
		"locks of waiters":            {"", "lock_key: [a, b], work: 7s", waits, 18, 0},
		"a retry frees its lock":      {"retry: {base: 1h}", "lock_key: a, failure_rate: 1", polls, 100, 0},
		"a retry keeps its order":     {"retry: {base: 1h}", "lock_key: a, ordered: true, failure_rate: 1", polls, 1, 0},
		"max_attempts":                {"", "max_attempts: 2, failure_rate: 1", polls, 200, 100},
		"max_hold spends an attempt":  {"", "max_hold: 2s, max_attempts: 2, work: 1h", polls, 200, 100},
		"max_hold after renewals":     {"permit_ttl: 2s", "max_hold: 25s, work: 1h", waits, 30, 20},
		"max_hold that is not met":    {"", "max_hold: 2s, work: 1999ms", polls, 100, 0},
		"the pool's shorter max_hold": {"max_hold: 25s", "max_hold: 1h, max_attempts: 1, work: 1h", polls, 30, 20},
	} {
		t.Run(name, func(t *testing.T) {
			replay(t, "pools:\n- name: p\n  "+c.pool, fmt.Sprintf(`
duration: 1m
streams: [{name: s, tenant: t, arrivals: {burst: {count: 100}}, %s}]
workers: [{name: w, count: 10, %s}]
expect:
- grants: {between: [%[3]d, %[3]d]}
- given_up: {between: [%[4]d, %[4]d]}
- idle_slot_time: {at_most: 0s}
`, c.stream, c.workers, c.grants, c.givenUp)).expectAll(t)
		})
	}
}
