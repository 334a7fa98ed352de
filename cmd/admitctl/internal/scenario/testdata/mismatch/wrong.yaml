# 45: "counts", step 1: want granted 2, got 1
# 45: "counts", step 1: want shed between 0 and 1, got 2
# 45: "counts", step 1: want reason POOL_RATE, got POOL_CAP
# 45: "counts", step 1: want retry_after 3s, got none
# 45: "counts", step 1: want blocking [b], got [max_active]
# 46: "counts", step 2: want no error, got POOL_NOT_FOUND: pool "q" not found; correct the name or add the pool to the policy
# 47: "counts", step 3: want error UNKNOWN_CATEGORY, got POOL_NOT_FOUND
# 48: "counts", step 4: want a permit called "h2", got none
# 48: "counts", step 4: want ok true, got false
# 49: "counts", step 5: want result LEASE_LOST, got RELEASED
# 50: "counts", step 6: want ok true, got false ALREADY_RELEASED
# 54: "due work", step 2: want claims {a: 0, b: 1}, got {a: 1, b: 0}
# 54: "due work", step 2: want keys [k2], got [k1]
# 54: "due work", step 2: want attempts {k1: 2, k9: 1}, got {k1: 1, k9: none}
# 54: "due work", step 2: want held {a: {reason: PAUSED, due: 3, retry_after: 1s}, b: held}, got {a: {reason: POOL_CAP, due: 2, retry_after: none}, b: not held}
# 54: "due work", step 2: want next_due_in 5s, got none
# 55: "due work", step 3: want active 2, got 1
# 55: "due work", step 3: want due 3, got 2
# 55: "due work", step 3: want dead 1, got 0
# 55: "due work", step 3: want tenants {a: {active: 0, granted: 2}}, got {a: {active: 1, granted: 1}}
# 55: "due work", step 3: want lanes {default: {depth: 7}, low: {depth: 0}}, got {default: {depth: 2}, low: {depth: none}}
# 55: "due work", step 3: want buckets {b: 1}, got {b: none}
# 55: "due work", step 3: want tenant_buckets {a: {b: 1}}, got {a: {b: none}}
# 60: "time", step 1.1 (i=1): want granted 0, got 1
# 60: "time", step 1.1 (i=2): want granted 0, got 1
# 62: "time", step 2: want a time from 2s to 878400h, got 1s
# 66: "waits", step 1: want waiting 1, got 0
# 66: "waits", step 1: want borrowed 0, got 1
# 66: "waits", step 1: want would_shed 1, got 0
# 67: "waits", step 2: want granted 1, got 0
# 67: "waits", step 2: want waiting 0, got 1
# 69: "waits", step 4: want waiting 1, got 2
# 69: "waits", step 4: want lanes {default: {yielding: 1}}, got {default: {yielding: 0}}
# 70: "waits", step 5: want grants [B], got []
# 70: "waits", step 5: want expired [], got [B]
# 71: "waits", step 6: want grants [B, C], got [C]
# 71: "waits", step 6: want expired [B], got []
# 72: "waits", step 7: want no error, got UNKNOWN_CATEGORY: pool "p" has no category "x"; add it to the pool's categories or omit it; the pool has no categories


policy: {pools: [{name: p, max_active: 1}]}
tests:
- name: counts
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, as: "h{n}"}, times: 3, expect: {granted: 2, shed: {between: [0, 1]}, reason: POOL_RATE, retry_after: 3s, blocking: [b]}}
  - {acquire: {pool: q, tenant: a}}
  - {acquire: {pool: q, tenant: a}, expect: {error: UNKNOWN_CATEGORY}}
  - {release: {permit: h2}, expect: {ok: true}}
  - {at: 1s, release: {permit: h1}, expect: {result: LEASE_LOST}}
  - {release: {permit: h1}, expect: {ok: true}}
- name: due work
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, key: "k{n}"}, times: 3}
  - {next_due: {pool: p, max_items: 2, as: c}, expect: {claims: {b: 1}, keys: [k2], attempts: {k1: 2, k9: 1}, held: {a: {reason: PAUSED, due: 3, retry_after: 1s}, b: {due: 1}}, next_due_in: 5s}}
  - {state: {pool: p}, expect: {active: 2, due: 3, dead: 1, tenants: {a: {active: 0, granted: 2}}, lanes: {default: {depth: 7}, low: {depth: 0}}, buckets: {b: 1}, tenant_buckets: {a: {b: 1}}}}
- name: time
  steps:
  - repeat: 2
    steps:
    - {at: +1s, acquire: {pool: p, tenant: a, as: "x{i}"}, expect: {granted: 0}}
    - {release: {permit: "x{i}"}, expect: {ok: true}}
  - {at: 1s, tick: {}}
  - {at: 3s, tick: {}}
- name: waits
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, ttl: 10m, as: A}, expect: {waiting: 1, borrowed: 0, would_shed: 1}}
  - {acquire: {pool: p, tenant: b, max_wait: 3s, as: B}, expect: {granted: 1, waiting: 0}}
  - {acquire: {pool: p, tenant: c, max_wait: 9s, as: C}, expect: {waiting: 1}}
  - {state: {pool: p}, expect: {waiting: 1, lanes: {default: {yielding: true}}}}
  - {at: 3s, tick: {}, expect: {grants: [B], expired: []}}
  - {release: {permit: A}, expect: {grants: [B, C], expired: [B]}}
  - {report_demand: {pool: p, tenant: b, category: x}}
