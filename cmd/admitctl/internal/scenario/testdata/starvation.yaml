# One tenant's work, or a stream of new tenants, must not shut others out.
tests:
- name: a stream of one-job tenants does not starve a backlog
  policy: {pools: [{name: p, permit_ttl: 1h, tenants: {overrides: [{id: gold, weight: 100}]}}]}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: gold, key: "g{n}"}, times: 600}
  - repeat: 120
    steps:
    - {at: +1s, schedule: {pool: p, tenant: "t{i}-{n}", key: k}, times: 5}
    - {next_due: {pool: p, max_items: 5}}
  - {state: {pool: p}, expect: {active: 600, tenants: {gold: {granted: {between: [200, 400]}}}}}

- name: a new tenant does not overtake a waiter of the same weight
  policy: {pools: [{name: p, max_active: 1}]}
  steps:
  - {at: 0s, acquire: {pool: p, tenant: x, as: X}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, max_wait: 60s, as: A1}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: a, max_wait: 60s, as: A2}, expect: {waiting: 1}}
  - {release: {permit: X}, expect: {ok: true, grants: [A1]}}
  - {acquire: {pool: p, tenant: new, max_wait: 60s, as: B}, expect: {waiting: 1}}
  - {release: {permit: A1}, expect: {ok: true, grants: [A2]}}
  - {release: {permit: A2}, expect: {ok: true, grants: [B]}}

- name: idle tenants free their places while due work goes unpolled
  policy: {pools: [{name: p, limits: {tenants: 3}}]}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: unpolled, key: k}}
  - repeat: 20
    steps:
    - {at: +1s, acquire: {pool: p, tenant: "t{i}", as: "P{i}"}, expect: {granted: 1}}
    - {release: {permit: "P{i}"}, expect: {ok: true}}

- name: backlog held by a tenant bucket does not stop the lane below
  policy:
    pools:
    - name: p
      buckets: [{name: own, scope: TENANT, capacity: 5, refill: 5, period: 1s}]
      lanes: [{name: urgent}, {name: bulk, yield: {above: 200, resume: 50}}]
      categories: {otp: urgent}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, category: otp, key: "k{n}"}, times: 1000}
  - {schedule: {pool: p, tenant: b, key: news}}
  - {next_due: {pool: p, max_items: 50, ttl: 1h}, times: 100, every: 1s, expect: {claims: {a: 500, b: 1}}}

- name: backlog held by a tenant cap does not stop the lane below
  policy:
    pools:
    - name: p
      tenants: {defaults: {max_active: 1}}
      lanes: [{name: urgent}, {name: bulk, yield: {above: 200, resume: 50}}]
      categories: {otp: urgent}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, category: otp, key: "k{n}"}, times: 1000}
  - {schedule: {pool: p, tenant: b, key: news}}
  - repeat: 100
    steps:
    - {at: +1s, next_due: {pool: p, max_items: 50, ttl: 1h, as: "c{i}"}}
    - {release: {permit: "c{i}.k{i}"}, expect: {ok: true}}
  - {state: {pool: p}, expect: {tenants: {b: {active: 1}}}}
