# Calendar windows. 2030-01-01 is a Tuesday.
policy:
  pools:
  - {name: hour, permit_ttl: 24h, buckets: [{name: b, scope: POOL, capacity: 10, window: HOUR}]}
  - {name: day, buckets: [{name: b, scope: POOL, capacity: 10, window: DAY}]}
  - {name: week, buckets: [{name: b, scope: POOL, capacity: 10, window: WEEK}]}
  - name: month
    permit_ttl: 24h
    buckets: [{name: b, scope: TENANT, capacity: 10, window: MONTH}]
    tenants: {overrides: [{id: big, buckets: {b: {capacity: 30}}}]}
  - {name: la-month, buckets: [{name: b, scope: TENANT, capacity: 10, window: MONTH, time_zone: America/Los_Angeles}]}
  - {name: la-day, buckets: [{name: b, scope: POOL, capacity: 10, window: DAY, time_zone: America/Los_Angeles}]}
  - {name: india, buckets: [{name: b, scope: POOL, capacity: 10, window: HOUR, time_zone: Asia/Kolkata}]}
  - {name: users, buckets: [{name: b, scope: KEY, key: user, capacity: 10, window: DAY}]}
tests:
- name: nothing comes back before the boundary, and everything at it
  start: 2030-01-01T10:20:00Z
  steps:
  - {acquire: {pool: hour, tenant: a}, times: 11, expect: {granted: 10, reason: POOL_RATE, retry_after: 40m}}
  - {restore: {}}
  - {at: 39m59.999s, acquire: {pool: hour, tenant: a}, expect: {shed: 1, retry_after: 1ms}}
  - {at: 40m, acquire: {pool: hour, tenant: a}, times: 11, expect: {granted: 10, retry_after: 1h}}

- name: unused tokens do not carry over
  steps:
  - {acquire: {pool: hour, tenant: a}, expect: {granted: 1}}
  - {at: 100h30m, acquire: {pool: hour, tenant: a}, times: 11, expect: {granted: 10, retry_after: 30m}}
  - {acquire: {pool: hour, tenant: a, cost: 11}, expect: {reason: NEVER_GRANTABLE}}

- name: a day ends at midnight UTC and a week on Monday
  start: 2030-01-01T18:00:00Z
  steps:
  - {acquire: {pool: day, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 6h}}
  - {acquire: {pool: week, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 126h}}
  - {at: 126h, acquire: {pool: week, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 168h}}

- name: months have their own lengths
  start: 2030-01-31T23:00:00Z
  steps:
  - {acquire: {pool: month, tenant: a, cost: 10}, times: 2, expect: {granted: 1, reason: TENANT_RATE, retry_after: 1h}}
  - {at: 1h, acquire: {pool: month, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 672h}}
  - {at: 673h, acquire: {pool: month, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 744h}}

- name: February of a leap year has 29 days
  start: 2032-02-01T00:00:00Z
  steps:
  - {acquire: {pool: month, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 696h}}

- name: a time zone moves the boundary
  start: 2030-01-31T23:00:00Z
  steps:
  - {acquire: {pool: india, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 30m}}
  - {acquire: {pool: la-month, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 9h}}
  - {at: 1h, acquire: {pool: la-month, tenant: a}, expect: {shed: 1, retry_after: 8h}}
  - {at: 9h, acquire: {pool: la-month, tenant: a, cost: 10}, expect: {granted: 1}}

- name: the day on which daylight saving time starts has 23 hours
  start: 2030-03-10T00:00:00-08:00
  steps:
  - {acquire: {pool: la-day, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 23h}}

- name: the day on which it ends has 25
  start: 2030-11-03T00:00:00-07:00
  steps:
  - {acquire: {pool: la-day, tenant: a, cost: 10}, times: 2, expect: {granted: 1, retry_after: 25h}}

- name: a budget is per tenant, and an idle tenant's is not forgotten
  steps:
  - {acquire: {pool: month, tenant: a, rate_only: true, cost: 10}, times: 4, expect: {granted: 1}}
  - {acquire: {pool: month, tenant: big, rate_only: true, cost: 10}, times: 4, expect: {granted: 3}}
  - {at: 1h, tick: {}, times: 30, every: 24h}
  - {restore: {}}
  - {at: 743h, acquire: {pool: month, tenant: a}, expect: {shed: 1, retry_after: 1h}}
  - {at: 744h, state: {pool: month}, expect: {tenant_buckets: {a: {b: 10}, big: {b: 30}}}}

- name: a key can have a window
  steps:
  - {acquire: {pool: users, tenant: a, cost: 10, keys: {user: u}}, times: 2, expect: {granted: 1, reason: KEY_RATE, retry_after: 24h}}
  - {at: 23h, acquire: {pool: users, tenant: a, keys: {user: u}}, expect: {shed: 1, retry_after: 1h}}
  - {at: 24h, acquire: {pool: users, tenant: a, cost: 10, keys: {user: u}}, times: 2, expect: {granted: 1}}

- name: a refund within the window comes back in full
  steps:
  - {acquire: {pool: hour, tenant: a, cost: 10, as: P}, expect: {granted: 1}}
  - {at: 59m, release: {permit: P, actual_cost: 4}, expect: {ok: true}}
  - {state: {pool: hour}, expect: {buckets: {b: 6}}}

- name: a refund never crosses a boundary
  start: 2030-01-31T23:30:00Z
  steps:
  - {acquire: {pool: hour, tenant: a, cost: 10, as: P}, expect: {granted: 1}}
  - {acquire: {pool: month, tenant: a, cost: 10, as: Q}, expect: {granted: 1}}
  - {at: 31m, acquire: {pool: hour, tenant: a, cost: 7}, expect: {granted: 1}}
  - {acquire: {pool: month, tenant: a, cost: 7}, expect: {granted: 1}}
  - {restore: {}}
  - {release: {permit: P, actual_cost: 0}, expect: {ok: true}}
  - {release: {permit: Q, actual_cost: 0}, expect: {ok: true}}
  - {state: {pool: hour}, expect: {buckets: {b: 3}}}
  - {state: {pool: month}, expect: {tenant_buckets: {a: {b: 3}}}}

- name: waiters and entries start at the boundary
  start: 2030-01-31T23:59:30Z
  steps:
  - {acquire: {pool: hour, tenant: a, cost: 10, max_wait: 1m, as: "P{n}"}, times: 2, expect: {granted: 1, waiting: 1}}
  - {acquire: {pool: month, tenant: a, cost: 10}, expect: {granted: 1}}
  - {schedule: {pool: month, tenant: a, key: k}}
  - {next_due: {pool: month}, expect: {keys: [], held: {a: {reason: TENANT_RATE, retry_after: 30s}}}}
  - {at: 29999ms, tick: {}, expect: {grants: []}}
  - {at: 30s, next_due: {pool: month}, expect: {keys: [k], grants: [P2]}}

- name: a clock that steps back reopens no window
  start: 2030-01-01T10:59:00Z
  steps:
  - {acquire: {pool: hour, tenant: a}, expect: {granted: 1}}
  - {at: 2m, acquire: {pool: hour, tenant: a, cost: 10}, expect: {granted: 1}}
  - {set_clock: {to: 2030-01-01T10:30:00Z}}
  - {acquire: {pool: hour, tenant: a}, expect: {shed: 1, retry_after: 90m}}
  - {at: +31m, acquire: {pool: hour, tenant: a}, expect: {shed: 1, retry_after: 59m}}
  - {at: +59m, acquire: {pool: hour, tenant: a, cost: 10}, expect: {granted: 1}}

- name: a window that a wrong clock opened ends at the next true boundary
  start: 2030-01-01T10:20:00Z
  steps:
  - {set_clock: {to: 2032-05-05T05:05:00Z}}
  - {acquire: {pool: hour, tenant: a, cost: 10}, expect: {granted: 1}}
  - {set_clock: {to: 2030-01-01T10:30:00Z}}
  - {acquire: {pool: hour, tenant: a}, expect: {shed: 1, retry_after: 30m}}
  - {at: +30m, acquire: {pool: hour, tenant: a, cost: 10}, expect: {granted: 1}}

- name: a clock that goes far back and returns reopens no window
  start: 2030-01-01T10:20:00Z
  steps:
  - {acquire: {pool: hour, tenant: a, cost: 10}, expect: {granted: 1}}
  - {set_clock: {to: 2028-01-01T00:00:00Z}}
  - {acquire: {pool: hour, tenant: a}, expect: {shed: 1}}
  - {restore: {}}
  - {set_clock: {to: 2030-01-01T10:30:00Z}}
  - {acquire: {pool: hour, tenant: a}, expect: {shed: 1, retry_after: 30m}}
  - {at: +30m, acquire: {pool: hour, tenant: a, cost: 10}, expect: {granted: 1}}

- name: a window survives a new leader and a new policy
  steps:
  - {acquire: {pool: hour, tenant: a, rate_only: true, cost: 10}, expect: {granted: 1}}
  - {new_leader: {gap: 10m}}
  - {policy: {pools: [{name: hour, buckets: [{name: b, scope: POOL, capacity: 12, window: HOUR}]}]}}
  - {acquire: {pool: hour, tenant: a}, times: 3, expect: {granted: 2, retry_after: 50m}}

- name: unsupported combinations are refused
  steps:
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 9, window: DAY, share: {max: 1}}]}]}, expect: {error: POLICY_INVALID}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 9, window: DAY, refill: 1, period: 1s}]}]}, expect: {error: POLICY_INVALID}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 9, window: DAY, one_shot: true}]}]}, expect: {error: POLICY_INVALID}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 9, window: DAY, time_zone: Mars/Olympus}]}]}, expect: {error: POLICY_INVALID}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: KEY, capacity: 9, window: DAY}]}]}, expect: {error: POLICY_INVALID}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 9, window: DAY, meter: m, charge: PERMIT}]}]}, expect: {error: POLICY_INVALID}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 9, window: DAY, categories: [none]}]}]}, expect: {error: POLICY_INVALID}}
  - {policy: {pools: [{name: p, fairness: {unit: TIME}}]}, expect: {error: POLICY_INVALID}}
