# A release with tenant_only cannot hold up other tenants.
policy:
  pools:
  - name: api
    retry: {max_attempts: 1}
    buckets:
    - {name: shared, scope: POOL, capacity: 100, refill: 100, period: 1h}
    - {name: own, scope: TENANT, capacity: 50, refill: 50, period: 1h}
tests:
- name: a throttled claim is delayed, keeps its attempt and pauses nothing
  steps:
  - {at: 0s, schedule: {pool: api, tenant: a, key: k}}
  - {next_due: {pool: api, as: c}, expect: {claims: {a: 1}}}
  - {release: {permit: c.k, outcome: THROTTLED, retry_after: 60s, tenant_only: true}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: b}, expect: {granted: 1}}
  - {at: 59s, next_due: {pool: api}, expect: {claims: {}}}
  - {at: 75s, next_due: {pool: api}, expect: {attempts: {k: 1}}}

- name: naming a POOL bucket is no error and does not pause it
  steps:
  - {at: 0s, acquire: {pool: api, tenant: a, as: p}, expect: {granted: 1}}
  - {release: {permit: p, outcome: THROTTLED, retry_after: 60s, bucket: shared, tenant_only: true}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: b}, expect: {granted: 1}}

- name: a named TENANT bucket still pauses
  steps:
  - {at: 0s, acquire: {pool: api, tenant: a, as: p}, expect: {granted: 1}}
  - {release: {permit: p, outcome: THROTTLED, retry_after: 60s, bucket: own, tenant_only: true}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: a}, expect: {shed: 1}}
  - {acquire: {pool: api, tenant: b}, expect: {granted: 1}}

- name: only the tenant pays for a cost above the estimate
  steps:
  - {at: 0s, acquire: {pool: api, tenant: a, cost: 10, as: p}, expect: {granted: 1}}
  - {release: {permit: p, actual_cost: 1000, tenant_only: true}, expect: {ok: true}}
  - {state: {pool: api}, expect: {buckets: {shared: 90}}}
  - {acquire: {pool: api, tenant: a}, expect: {shed: 1, reason: TENANT_RATE}}

- name: a refund reaches the POOL bucket
  steps:
  - {at: 0s, acquire: {pool: api, tenant: a, cost: 10, as: p}, expect: {granted: 1}}
  - {release: {permit: p, actual_cost: 4, tenant_only: true}, expect: {ok: true}}
  - {state: {pool: api}, expect: {buckets: {shared: 96}}}
