# A one_shot bucket grants its capacity once, and a waiter it cannot serve blocks nobody.
policy:
  pools:
  - {name: p, max_active: 1, buckets: [{name: credit, scope: POOL, capacity: 10, one_shot: true}]}
tests:
- name: a request for more than is left is refused on arrival
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, cost: 6, rate_only: true}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, cost: 6, max_wait: 60s}, expect: {shed: 1, reason: EXHAUSTED}}
  - {acquire: {pool: p, tenant: c}, expect: {granted: 1}}

- name: a waiter whose credit goes to an earlier one blocks nobody
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, as: holder}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, cost: 6, max_wait: 60s, as: first}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, cost: 6, max_wait: 60s, as: hopeless}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: d, cost: 1, max_wait: 60s, as: small}, expect: {waiting: 1}}
  - {at: 1s, release: {permit: holder}, expect: {grants: [first]}}
  - {at: 2s, release: {permit: first}, expect: {grants: [small]}}

- name: a waiter whose credit goes to an overspend blocks nobody
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, as: holder}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, cost: 6, max_wait: 60s, as: hopeless}, expect: {waiting: 1}}
  - {at: 1s, release: {permit: holder, actual_cost: 7}}
  - {at: 2s, acquire: {pool: p, tenant: c}, expect: {granted: 1}}

- name: a waiter that its tenant's credit cannot serve does not block the tenant
  policy: {pools: [{name: p, max_active: 1, buckets: [{name: credit, scope: TENANT, capacity: 10, one_shot: true}]}]}
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, as: holder}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, cost: 6, max_wait: 60s}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: a, max_wait: 60s, as: small}, expect: {waiting: 1}}
  - {release: {permit: holder, actual_cost: 7}, expect: {grants: [small]}}

- name: lowering the capacity ends only the waits that no longer fit
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, cost: 3, as: holder}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, cost: 6, max_wait: 60s}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, max_wait: 60s, as: small}, expect: {waiting: 1}}
  - policy: {pools: [{name: p, max_active: 1, buckets: [{name: credit, scope: POOL, capacity: 7, one_shot: true}]}]}
  - {release: {permit: holder}, expect: {grants: [small]}}

- name: a mistyped capacity that is rolled back hands out no fresh credit
  policy: {pools: [{name: p, buckets: [{name: credit, scope: TENANT, capacity: 1000, one_shot: true}]}]}
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, cost: 1000, rate_only: true}, expect: {granted: 1}}
  - policy: {pools: [{name: p, buckets: [{name: credit, scope: TENANT, capacity: 100, one_shot: true}]}]}
  - policy: {pools: [{name: p, buckets: [{name: credit, scope: TENANT, capacity: 1000, one_shot: true}]}]}
  - {acquire: {pool: p, tenant: a, cost: 100, rate_only: true}, times: 10, expect: {granted: 0}}

- name: an overspend reported while the capacity is lowered still counts
  steps:
  - {at: 0s, acquire: {pool: p, tenant: a, cost: 5, as: call}, expect: {granted: 1}}
  - policy: {pools: [{name: p, buckets: [{name: credit, scope: POOL, capacity: 1, one_shot: true}]}]}
  - {release: {permit: call, actual_cost: 8}}
  - policy: {pools: [{name: p, buckets: [{name: credit, scope: POOL, capacity: 10, one_shot: true}]}]}
  - {state: {pool: p}, expect: {buckets: {credit: 2}}}
