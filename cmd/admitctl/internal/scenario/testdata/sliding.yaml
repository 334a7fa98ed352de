# A sliding bucket grants at most its capacity in any span of its period.
policy:
  pools:
  - {name: api, permit_ttl: 10m, buckets: [{name: b, scope: POOL, capacity: 10, period: 10s, sliding: true}]}
  - name: plans
    buckets: [{name: b, scope: TENANT, capacity: 2, period: 10s, sliding: true}]
    tenants: {overrides: [{id: big, buckets: {b: {capacity: 5, period: 1m}}}]}
  - {name: users, buckets: [{name: b, scope: KEY, key: user, capacity: 2, period: 10s, sliding: true}]}
  - {name: minute, buckets: [{name: b, scope: POOL, capacity: 10, window: MINUTE}]}
tests:
- name: each token is back one period after its grant
  steps:
  - {acquire: {pool: api, tenant: a, cost: 4}, expect: {granted: 1}}
  - {at: 3s, acquire: {pool: api, tenant: a}, times: 7, expect: {granted: 6, reason: POOL_RATE, retry_after: 7s}}
  - {restore: {}}
  - {at: 9.999s, acquire: {pool: api, tenant: a}, expect: {shed: 1, retry_after: 1ms}}
  - {at: 10s, acquire: {pool: api, tenant: a}, times: 5, expect: {granted: 4, retry_after: 3s}}
  - {acquire: {pool: api, tenant: a, cost: 7}, expect: {shed: 1, retry_after: 10s}}

- name: tenants and keys have their own spans
  steps:
  - {acquire: {pool: plans, tenant: a}, times: 3, expect: {granted: 2, reason: TENANT_RATE, retry_after: 10s}}
  - {acquire: {pool: plans, tenant: big}, times: 6, expect: {granted: 5, retry_after: 1m}}
  - {acquire: {pool: users, tenant: a, keys: {user: u}}, times: 3, expect: {granted: 2, reason: KEY_RATE, retry_after: 10s}}
  - {acquire: {pool: users, tenant: a, keys: {user: v}}, expect: {granted: 1}}

- name: a refund is back at once, and an overspend counts from its release
  steps:
  - {acquire: {pool: api, tenant: a, cost: 8, as: first}}
  - {release: {permit: first, actual_cost: 2}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: a, cost: 3, report_limits: true, as: second}, expect: {limits: {b: {remaining: 5}}}}
  - {at: 4s, release: {permit: second, actual_cost: 13}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: a}, expect: {shed: 1, retry_after: 10s}}

- name: an unbilled call still counts
  steps:
  - {acquire: {pool: api, tenant: a, cost: 10, as: call}}
  - {release: {permit: call, outcome: FAILED, unbilled: true}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: a}, expect: {shed: 1, retry_after: 10s}}

- name: what only the provider has observed counts from the grant
  steps:
  - {acquire: {pool: api, tenant: a, as: call}}
  - {at: 2s, release: {permit: call, observed: {b: 3}}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: a}, times: 4, expect: {granted: 3, retry_after: 8s}}

- name: the span moves on during a pause
  steps:
  - {acquire: {pool: api, tenant: a, cost: 10, as: call}}
  - {release: {permit: call, outcome: THROTTLED, retry_after: 15s}, expect: {ok: true}}
  - {at: 10s, acquire: {pool: api, tenant: a}, expect: {reason: PROVIDER_PAUSED, retry_after: 5s}}
  - {at: 15s, acquire: {pool: api, tenant: a}, times: 11, expect: {granted: 10}}

- name: a MINUTE window ends with the clock's minute
  start: 2030-01-01T10:20:45Z
  steps:
  - {acquire: {pool: minute, tenant: a}, times: 11, expect: {granted: 10, retry_after: 15s}}
  - {at: 15s, acquire: {pool: minute, tenant: a}, times: 11, expect: {granted: 10, retry_after: 1m}}
