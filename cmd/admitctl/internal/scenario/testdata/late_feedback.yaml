# A release applies to the buckets and the window that its grant charged.
policy:
  pools:
  - name: p
    permit_ttl: 1h
    buckets:
    - {name: shared, scope: POOL, capacity: 100, window: DAY}
    - {name: own, scope: TENANT, capacity: 100, window: DAY}
    - {name: user, scope: KEY, key: user, capacity: 100, window: DAY}
    - {name: monthly, scope: TENANT, capacity: 1000, window: MONTH}
    tenants: {overrides: [{id: a, buckets: {own: {capacity: 200}}}]}
tests:
- name: an overspend stays out of the next window
  start: &late 2030-03-10T23:59:00Z
  steps:
  - &grant {acquire: {pool: p, tenant: a, cost: 10, keys: {user: u}, as: P}, expect: {granted: 1}}
  - {at: 2m, tick: {}}
  - {restore: {}}
  - {release: {permit: P, actual_cost: 90}, expect: {ok: true}}
  - {state: {pool: p}, expect: {buckets: {shared: 100}, tenant_buckets: {a: {own: 200, monthly: 910}}}}
  - &whole {acquire: {pool: p, tenant: a, cost: 100, keys: {user: u}}, expect: {granted: 1}}

- name: so does an observed level
  start: *late
  steps:
  - *grant
  - {at: 2m, release: {permit: P, observed: {shared: 0, own: 0, user: 0, monthly: 500}}, expect: {ok: true, bucket_ignored: false}}
  - {state: {pool: p}, expect: {tenant_buckets: {a: {monthly: 500}}}}
  - *whole

- name: and a 429, which delays only its entry
  start: *late
  steps:
  - {schedule: {pool: p, tenant: a, key: k}}
  - {next_due: {pool: p, as: c}, expect: {keys: [k]}}
  - {at: 2m, release: {permit: c.k, outcome: THROTTLED, bucket: shared, retry_after: 5m}, expect: {ok: true, bucket_ignored: false}}
  - {acquire: {pool: p, tenant: b}, expect: {granted: 1}}
  - {at: 6m59s, next_due: {pool: p}, expect: {keys: []}}
  - {at: 8m15s, next_due: {pool: p}, expect: {keys: [k]}}

- name: a grant just after the boundary belongs to the new window
  start: *late
  steps:
  - {at: 1m, acquire: {pool: p, tenant: a, cost: 10, as: P}, expect: {granted: 1}}
  - {release: {permit: P, actual_cost: 90}, expect: {ok: true}}
  - {state: {pool: p}, expect: {buckets: {shared: 10}}}

- name: a longer window takes over the grants of the current one only
  start: *late
  policy: {pools: [{name: p, permit_ttl: 1h, buckets: [{name: b, scope: POOL, capacity: 100, window: DAY}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, as: old}}
  - {at: 2m, acquire: {pool: p, tenant: a, as: new}}
  - {policy: {pools: [{name: p, permit_ttl: 1h, buckets: [{name: b, scope: POOL, capacity: 100, window: MONTH}]}]}}
  - {release: {permit: old, actual_cost: 50}, expect: {ok: true}}
  - {release: {permit: new, actual_cost: 7}, expect: {ok: true}}
  - {state: {pool: p}, expect: {buckets: {b: 93}}}

- name: new numbers of a KEY bucket keep its refunds
  policy: {pools: [{name: p, buckets: [{name: b, scope: KEY, key: user, capacity: 50, refill: 1, period: 1h}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, keys: {user: u}, cost: 50, as: P}, expect: {granted: 1}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: KEY, key: user, capacity: 60, refill: 1, period: 2h}]}]}}
  - {release: {permit: P, actual_cost: 5}, expect: {ok: true}}
  - {acquire: {pool: p, tenant: a, keys: {user: u}, cost: 55}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, keys: {user: u}}, expect: {reason: KEY_RATE}}

- name: new categories change nothing for live permits
  policy: {pools: [{name: p, categories: {x: default, y: default}, buckets: [{name: b, scope: POOL, capacity: 100, window: DAY, categories: [x]}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, category: x, cost: 10, as: "X{n}"}, times: 3, expect: {granted: 3}}
  - {acquire: {pool: p, tenant: a, category: y, cost: 10, as: Y}, expect: {granted: 1}}
  - {policy: {pools: [{name: p, categories: {x: default, y: default}, buckets: [{name: b, scope: POOL, capacity: 100, window: DAY, categories: [y]}]}]}}
  - {restore: {}}
  - {release: {permit: Y, actual_cost: 60}, expect: {ok: true}}
  - {release: {permit: X1, actual_cost: 15}, expect: {ok: true}}
  - {state: {pool: p}, expect: {buckets: {b: 65}}}
  - {release: {permit: X2, observed: {b: 40}}, expect: {ok: true, bucket_ignored: false}}
  - {release: {permit: X3, outcome: THROTTLED, bucket: b, retry_after: 9s}, expect: {ok: true}}
  - {state: {pool: p}, expect: {buckets: {b: 50}}}
  - {acquire: {pool: p, tenant: a, category: y}, expect: {reason: PROVIDER_PAUSED, retry_after: 9s}}

- name: a permit settles by the meter that charged it
  policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 100, window: DAY, meter: input}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, costs: {input: 40}, as: P}, expect: {granted: 1}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 100, window: DAY, meter: output}]}]}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 100, window: DAY, charge: PERMIT}]}]}}
  - {release: {permit: P, actual_cost: 1, actual_costs: {input: 25}}, expect: {ok: true, bucket_ignored: false}}
  - {state: {pool: p}, expect: {buckets: {b: 75}}}
