# fairness.unit: what weights divide. The ranges are the documented bounds.
policy:
  pools:
  - {name: grant}
  - {name: cost, fairness: {unit: COST}, tenants: {overrides: [{id: triple, weight: 3}]}}
  - {name: time, max_active: 2, fairness: {unit: TIME}}
tests:
- name: by default every grant counts the same
  steps:
  - {schedule: {pool: grant, tenant: a, key: "a{n}", cost: 10}, times: 200}
  - {schedule: {pool: grant, tenant: b, key: "b{n}"}, times: 200}
  - {next_due: {pool: grant, max_items: 110}, expect: {claims: {a: 55, b: 55}}}

- name: COST gives ten cheap grants for one that costs ten
  steps:
  - {schedule: {pool: cost, tenant: a, key: "a{n}", cost: 10}, times: 200}
  - {schedule: {pool: cost, tenant: b, key: "b{n}"}, times: 200}
  - {next_due: {pool: cost, max_items: 110}, expect: {claims: {a: {between: [9, 11]}, b: {between: [99, 101]}}}}

- name: weights divide the cost
  steps:
  - {schedule: {pool: cost, tenant: triple, key: "a{n}", cost: 10}, times: 200}
  - {schedule: {pool: cost, tenant: b, key: "b{n}"}, times: 200}
  - {next_due: {pool: cost, max_items: 130}, expect: {claims: {triple: {between: [29, 31]}, b: {between: [99, 101]}}}}

- name: COST orders waiting requests too
  policy: {pools: [{name: p, max_active: 1, fairness: {unit: COST}}]}
  steps:
  - {acquire: {pool: p, tenant: c, as: B0}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, cost: 7, max_wait: 1m, as: "A{n}"}, times: 2, expect: {waiting: 2}}
  - {acquire: {pool: p, tenant: b, cost: 2, max_wait: 1m, as: "B{n}"}, times: 5, expect: {waiting: 5}}
  - {release: {permit: B0}, expect: {grants: [A1]}}
  - {release: {permit: A1}, expect: {grants: [B1]}}
  - {release: {permit: B1}, expect: {grants: [B2]}}
  - {release: {permit: B2}, expect: {grants: [B3]}}
  - {release: {permit: B3}, expect: {grants: [B4]}}
  - {release: {permit: B4}, expect: {grants: [A2]}}

- name: an understated cost is charged at settlement
  steps:
  - {schedule: {pool: cost, tenant: a, key: "a{n}"}, times: 50}
  - {schedule: {pool: cost, tenant: b, key: "b{n}"}, times: 50}
  - {next_due: {pool: cost, max_items: 2, as: c}, expect: {keys: [a1, b1]}}
  - {restore: {}}
  - {release: {permit: c.a1, actual_cost: 21}, expect: {ok: true}}
  - {next_due: {pool: cost, max_items: 19}, expect: {claims: {b: 19}}}
  - {next_due: {pool: cost, max_items: 21}, expect: {claims: {a: {between: [9, 11]}, b: {between: [10, 12]}}}}

- name: an overstated cost is given back at settlement
  steps:
  - {schedule: {pool: cost, tenant: a, key: a0, cost: 21}}
  - {schedule: {pool: cost, tenant: a, key: "a{n}"}, times: 50}
  - {schedule: {pool: cost, tenant: b, key: "b{n}"}, times: 50}
  - {next_due: {pool: cost, max_items: 2, as: c}, expect: {keys: [a0, b1]}}
  - {release: {permit: c.a0, actual_cost: 1}, expect: {ok: true}}
  - {next_due: {pool: cost, max_items: 20}, expect: {claims: {a: {between: [9, 11]}, b: {between: [9, 11]}}}}

- name: TIME gives ten short jobs for one that took ten times as long
  steps:
  - {schedule: {pool: time, tenant: a, key: "a{n}"}, times: 20}
  - {schedule: {pool: time, tenant: b, key: b0}}
  - {schedule: {pool: time, tenant: b, key: "b{n}"}, times: 20}
  - {next_due: {pool: time, max_items: 2, as: c}, expect: {keys: [a1, b0]}}
  - {at: 1s, release: {permit: c.b0}}
  - {restore: {}}
  - {at: 10500ms, release: {permit: c.a1}}
  - repeat: 10
    steps:
    - {next_due: {pool: time, as: c}, expect: {claims: {b: 1}}}
    - {at: +1s, release: {permit: "c.b{i}"}}
  - {next_due: {pool: time}, expect: {claims: {a: 1}}}

- name: TIME charges a running job at its renewal
  steps:
  - {schedule: {pool: time, tenant: a, key: "a{n}"}, times: 20}
  - {schedule: {pool: time, tenant: b, key: b0}}
  - {schedule: {pool: time, tenant: b, key: "b{n}"}, times: 20}
  - {next_due: {pool: time, max_items: 2, as: c}, expect: {keys: [a1, b0]}}
  - {at: 1s, release: {permit: c.b0}}
  - {at: 10s, renew: {permit: c.a1}, expect: {ok: true}}
  - repeat: 8
    steps:
    - {next_due: {pool: time, as: c}, expect: {claims: {b: 1}}}
    - {at: +1s, release: {permit: "c.b{i}"}}

- name: TIME charges an abandoned job until its expiry
  steps:
  - {schedule: {pool: time, tenant: a, key: "a{n}"}, times: 20}
  - {schedule: {pool: time, tenant: b, key: b0}}
  - {schedule: {pool: time, tenant: b, key: "b{n}"}, times: 20}
  - {next_due: {pool: time, max_items: 2, ttl: 10s, as: c}, expect: {keys: [a1, b0]}}
  - {at: 1s, release: {permit: c.b0}}
  - {at: 10s, state: {pool: time}, expect: {active: 0}}
  - repeat: 8
    steps:
    - {next_due: {pool: time, as: c}, expect: {claims: {b: 1}}}
    - {at: +1s, release: {permit: "c.b{i}"}}
