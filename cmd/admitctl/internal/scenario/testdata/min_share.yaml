# A lane with a min_share goes first until it has that share of what is scarce.
policy:
  pools:
  - name: p
    max_active: 10
    lanes: [{name: high}, {name: low, min_share: 10}]
    categories: {h: high, l: low}
tests:
- name: one poll is divided nine to one, and the lane keeps its slot
  steps:
  - {schedule: {pool: p, tenant: a, key: "u{n}", category: h}, times: 50}
  - {schedule: {pool: p, tenant: b, key: "c{n}", category: l}, times: 50}
  - {next_due: {pool: p, max_items: 20, as: c}, expect: {claims: {a: 9, b: 1}}}
  - {at: 1s, release: {permit: c.c1}}
  - {next_due: {pool: p, max_items: 20}, expect: {keys: [c2]}}
  - {release: {permit: c.u1}}
  - {next_due: {pool: p, max_items: 20}, expect: {keys: [u10]}}

- name: an idle lane leaves nothing idle
  steps:
  - {schedule: {pool: p, tenant: a, key: "u{n}", category: h}, times: 50}
  - {next_due: {pool: p, max_items: 20}, expect: {claims: {a: 10}}}

- name: jobs that no worker asks for leave nothing idle
  steps:
  - {schedule: {pool: p, tenant: a, key: "u{n}", category: h}, times: 50}
  - {schedule: {pool: p, tenant: b, key: "c{n}", category: l}, times: 50}
  - {next_due: {pool: p, max_items: 20, lanes: [high]}, expect: {claims: {a: 10}}}

- name: a paused lane gets nothing, and only its share afterwards
  steps:
  - {schedule: {pool: p, tenant: a, key: "u{n}", category: h}, times: 50}
  - {schedule: {pool: p, tenant: b, key: "c{n}", category: l}, times: 50}
  - pause: {pool: p, lane: low}
  - {next_due: {pool: p, max_items: 20, ttl: 1m, as: c}, expect: {claims: {a: 10}}}
  - {at: 50s, release: {permit: "c.u{n}"}, times: 10}
  - resume: {pool: p, lane: low}
  - {next_due: {pool: p, max_items: 20}, expect: {claims: {a: 9, b: 1}}}

- name: an owed lane's waiting worker has one slot set aside, however many jobs it asks for
  steps:
  - {schedule: {pool: p, tenant: a, key: "u{n}", category: h}, times: 50}
  - {next_due: {pool: p, max_items: 10, as: c}, expect: {claims: {a: 10}}}
  - {schedule: {pool: p, tenant: b, key: "c{n}", category: l}, times: 50}
  - {next_due: {pool: p, max_items: 20, lanes: [low]}, expect: {keys: []}}
  - {at: 100ms, release: {permit: "c.u{n}"}, times: 3}
  - {next_due: {pool: p, max_items: 20, lanes: [high]}, expect: {claims: {a: 2}}}
  - {explain: {pool: p, tenant: a, key: u13}, expect: {reason: POOL_CAP}}
  - {next_due: {pool: p, max_items: 20, lanes: [low]}, expect: {keys: [c1]}}

- name: slots that are reserved for reported demand do not shut out an owed lane
  policy:
    pools:
    - name: p
      max_active: 10
      lanes: [{name: high}, {name: low, min_share: 10}]
      categories: {h: high, l: low}
      tenants: {overrides: [{id: a, preferred_active: 20}]}
  steps:
  - {acquire: {pool: p, tenant: a, category: h}, times: 9, expect: {granted: 9}}
  - report_demand: {pool: p, tenant: a, category: h, backlog: 100}
  - {acquire: {pool: p, tenant: b, category: l, max_wait: 1m}, expect: {granted: 1}}

- name: urgent work waits for the tokens of one owed request
  policy:
    pools:
    - name: p
      lanes: [{name: high}, {name: low, min_share: 10}]
      categories: {h: high, l: low}
      buckets: [{name: r, scope: POOL, capacity: 1000, refill: 100, period: 1s}]
  steps:
  - acquire: {pool: p, tenant: a, category: h, cost: 1000, rate_only: true}
  - {acquire: {pool: p, tenant: b, category: l, cost: 800, max_wait: 1m, as: big}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: b, category: l, cost: 800, max_wait: 1m}, expect: {waiting: 1}}
  - schedule: {pool: p, tenant: a, key: u, category: h, cost: 10}
  - {at: 1s, next_due: {pool: p}, expect: {keys: []}}
  - {explain: {pool: p, tenant: a, key: u}, expect: {reason: POOL_RATE}}
  - {acquire: {pool: p, tenant: c, category: h, cost: 10}, expect: {shed: 1, reason: POOL_RATE}}
  - {at: 8s, tick: {}, expect: {grants: [big]}}
  - {at: 8.1s, next_due: {pool: p}, expect: {keys: [u]}}

- name: a tenant's own bucket stays strict
  policy:
    pools:
    - name: p
      max_active: 10
      lanes: [{name: high}, {name: low, min_share: 30}]
      categories: {h: high, l: low}
      buckets: [{name: own, scope: TENANT, capacity: 10, refill: 1, period: 1s}]
  steps:
  - {schedule: {pool: p, tenant: a, key: "u{n}", category: h}, times: 50}
  - {schedule: {pool: p, tenant: a, key: "c{n}", category: l}, times: 50}
  - {next_due: {pool: p, max_items: 10, as: c}}
  - {release: {permit: "c.u{n}"}, times: 7}
  - {at: 1s, next_due: {pool: p, max_items: 10}, expect: {keys: [u8]}}
  - {at: 2s, next_due: {pool: p, max_items: 10}, expect: {keys: [u9]}}
  - {at: 3s, next_due: {pool: p, max_items: 10}, expect: {keys: [u10]}}
