# What the files beside this one leave to the runner.
tests:
- name: the levels of a tenant's buckets are seen however they charge
  policy:
    pools:
    - name: p
      buckets:
      - {name: calls, scope: TENANT, capacity: 10, refill: 1, period: 1s, charge: PERMIT}
      - {name: cost, scope: TENANT, capacity: 10, refill: 1, period: 1s}
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, cost: 4}, times: 2, expect: {granted: 2}}
  - {state: {pool: p}, expect: {tenant_buckets: {a: {calls: 8, cost: 2}, b: {calls: 10, cost: 10}}}}
  - {at: 1s, state: {pool: p}, expect: {tenant_buckets: {a: {calls: 9, cost: 3}}}}

- name: what a tenant holds is counted as permits end
  policy: {pools: [{name: p, tenants: {overrides: [{id: a, max_active: 3}]}}]}
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, ttl: 10s, as: "a{n}"}, times: 3, expect: {granted: 3}}
  - {acquire: {pool: p, tenant: b}, expect: {granted: 1}}
  - {release: {permit: a1}}
  - {state: {pool: p}, expect: {tenants: {a: {active: 2, granted: 3, debt: 0}, b: {active: 1, granted: 1}, c: {active: 0}}}}
  - {policy: {pools: [{name: p, tenants: {overrides: [{id: a, max_active: 1}]}}]}}
  - {state: {pool: p}, expect: {tenants: {a: {active: 2, debt: 1}}}}
  - {at: 10s, state: {pool: p}, expect: {tenants: {a: {active: 0, debt: 0}}}}

- name: a policy that breaks a rule is refused and the one in force stays
  policy: {pools: [{name: p, max_active: 1}]}
  steps:
  - {policy: {pools: [{name: p, max_active: 0}]}, expect: {error: POLICY_INVALID}}
  - {acquire: {pool: p, tenant: a}, times: 2, expect: {granted: 1, shed: 1}}
  - {policy: {pools: [{name: q}]}, expect: {error: IN_USE}}

- name: time repeats, spaces and adds up
  policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 1, refill: 1, period: 1s}]}]}
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a}, times: 3, every: 500ms, expect: {granted: 2, shed: 1}}
  - repeat: 3
    steps:
    - {at: +1s, acquire: {pool: p, tenant: "t{i}", as: "x{i}"}, expect: {granted: 1}}
    - {release: {permit: "x{i}"}, expect: {ok: true}}
  - {acquire: {pool: p, tenant: a}, expect: {shed: 1, retry_after: 1s}}
  - {at: 5s, acquire: {pool: p, tenant: a}, expect: {granted: 1}}
