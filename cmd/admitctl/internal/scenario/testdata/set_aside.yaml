# Queued work that lacks refilling tokens has its cost set aside. Later work takes only what is above it.
policy:
  pools:
  - name: p
    permit_ttl: 1h
    buckets: [{name: rate, scope: POOL, capacity: 60, refill: 6, period: 1s}]
    lanes: [{name: high}, {name: low}]
    categories: {high: high, low: low}

tests:
- name: a poll that leaves an entry behind keeps its tokens from a lower lane
  steps:
  - {acquire: {pool: p, tenant: b, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: high, key: job, cost: 12}}
  - {next_due: {pool: p, lanes: [high]}, expect: {keys: []}}
  - {at: 1s, acquire: {pool: p, tenant: b}, expect: {reason: POOL_RATE, blocking: [rate]}}
  - {restore: {}}
  - {next_due: {pool: p, lanes: [high]}, expect: {keys: []}}
  - {at: 2500ms, acquire: {pool: p, tenant: b, rate_only: true}, times: 5, expect: {granted: 3}}
  - {next_due: {pool: p, lanes: [high]}, expect: {keys: [job]}}

- name: an entry that nobody polls sets nothing aside, even if it costs the whole capacity
  steps:
  - {schedule: {pool: p, tenant: a, category: high, key: job, cost: 60}}
  - {acquire: {pool: p, tenant: b, cost: 6, rate_only: true}, times: 10, expect: {granted: 10}}

- name: the set-aside ends two seconds after a single poll
  steps:
  - {acquire: {pool: p, tenant: b, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: high, key: job, cost: 60}}
  - {next_due: {pool: p, tenant: a}, expect: {keys: []}}
  - {at: 1999ms, acquire: {pool: p, tenant: b}, expect: {reason: POOL_RATE}}
  - {at: 2s, acquire: {pool: p, tenant: b, cost: 12}, expect: {granted: 1}}

- name: a worker that polls every 20 seconds gets an entry that costs the whole capacity
  steps:
  - {acquire: {pool: p, tenant: b, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: high, key: job, cost: 60}}
  - repeat: 2
    steps:
    - {next_due: {pool: p}, expect: {keys: []}}
    - {acquire: {pool: p, tenant: b, cost: 6, rate_only: true}, at: +1s, times: 20, every: 1s}
  - {next_due: {pool: p}, expect: {keys: [job]}}

- name: a freed slot is kept for a polled entry of a higher lane
  policy: {pools: [{name: p, max_active: 1, lanes: [{name: high}, {name: low}], categories: {high: high}}]}
  steps:
  - {acquire: {pool: p, tenant: b, as: first}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, max_wait: 1m, as: second}, expect: {waiting: 1}}
  - {schedule: {pool: p, tenant: a, category: high, key: job}}
  - {next_due: {pool: p}, expect: {keys: []}}
  - {at: 1s, release: {permit: first}, expect: {grants: []}}
  - {next_due: {pool: p, as: c}, expect: {keys: [job]}}
  - {release: {permit: c.job}, expect: {grants: [second]}}

- name: a tenant's polled entry is not starved of the tenant's tokens by its own calls
  policy: {pools: [{name: p, buckets: [{name: own, scope: TENANT, capacity: 30, refill: 10, period: 1s}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, cost: 30, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, key: job, cost: 30}}
  - repeat: 3
    steps:
    - {next_due: {pool: p}, expect: {keys: []}}
    - {at: +1s, acquire: {pool: p, tenant: a, cost: 10, rate_only: true}, expect: {reason: TENANT_RATE}}
  - {next_due: {pool: p}, expect: {keys: [job]}}

- name: nor of its turns by its own waiters
  policy: {pools: [{name: p, max_active: 1}]}
  steps:
  - {acquire: {pool: p, tenant: a, as: w0}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, key: job}}
  - {next_due: {pool: p}, expect: {keys: []}}
  - {acquire: {pool: p, tenant: a, max_wait: 1m, as: w1}, expect: {waiting: 1}}
  - {release: {permit: w0}, expect: {grants: [w1]}}
  - {acquire: {pool: p, tenant: a, max_wait: 1m, as: w2}, expect: {waiting: 1}}
  - {release: {permit: w1}, expect: {grants: []}}
  - {next_due: {pool: p}, expect: {keys: [job]}}

- name: a large request keeps its key's tokens from later ones, and from no other key
  policy: {pools: [{name: p, buckets: [{name: user, scope: KEY, key: user, capacity: 20, refill: 2, period: 1s}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, keys: {user: x}, cost: 20, rate_only: true}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, keys: {user: x}, cost: 20, max_wait: 1m, as: large}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: a, keys: {user: x}, max_wait: 1m, as: small}, expect: {waiting: 1}}
  - {at: 5s, acquire: {pool: p, tenant: a, keys: {user: x}}, expect: {reason: KEY_RATE, grants: []}}
  - {acquire: {pool: p, tenant: a, keys: {user: y}, cost: 20}, expect: {granted: 1}}
  - {at: 10s, tick: {}, expect: {grants: [large]}}
  - {at: 10500ms, tick: {}, expect: {grants: [small]}}

- name: work that waits for a slow meter holds up nothing that takes none of it
  policy:
    pools:
    - name: p
      buckets:
      - {name: text, scope: POOL, capacity: 10, refill: 10, period: 1s, meter: text}
      - {name: images, scope: POOL, capacity: 1, refill: 1, period: 1h, meter: images}
  steps:
  - {schedule: {pool: p, tenant: a, key: "picture{n}", costs: {images: 1, text: 10}}, times: 2}
  - {next_due: {pool: p, max_items: 5}, expect: {keys: [picture1]}}
  - {at: 1s, schedule: {pool: p, tenant: a, key: letter, costs: {images: 0, text: 10}}}
  - {next_due: {pool: p, max_items: 5}, expect: {keys: [letter]}}
  - {at: 2s, acquire: {pool: p, tenant: b, costs: {images: 0, text: 10}}, expect: {granted: 1}}

- name: two categories share their bucket by weight while a third runs
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      categories: {x: default, y: default, z: default}
      buckets: [{name: slow, scope: POOL, capacity: 1, refill: 1, period: 1s, categories: [x, y]}]
      tenants: {overrides: [{id: heavy, weight: 3}]}
  steps:
  - {schedule: {pool: p, tenant: light, category: x, key: "k{n}"}, times: 100}
  - {schedule: {pool: p, tenant: heavy, category: y, key: "k{n}"}, times: 100}
  - {schedule: {pool: p, tenant: other, category: z, key: "k{n}"}, times: 800}
  - next_due: {pool: p, max_items: 10}
    times: 80
    every: 1s
    expect: {claims: {light: {between: [19, 21]}, heavy: {between: [59, 61]}, other: 720}}

- name: a bucket that is added during a backlog holds only its category
  policy: {pools: [{name: p, categories: {x: default, y: default}}]}
  steps:
  - {schedule: {pool: p, tenant: a, category: x, key: "x{n}"}, times: 500}
  - {schedule: {pool: p, tenant: a, category: y, key: y}}
  - policy:
      pools:
      - name: p
        categories: {x: default, y: default}
        buckets: [{name: slow, scope: POOL, capacity: 1, refill: 1, period: 1h, categories: [x]}]
  - {restore: {}}
  - {at: 1s, next_due: {pool: p, max_items: 10}, times: 3, expect: {claims: {a: 2}}}

- name: two workers on slow timers keep their lease although they poll close together
  steps:
  - {acquire: {pool: p, tenant: b, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: high, key: job, cost: 60}}
  - repeat: 2
    steps:
    - {next_due: {pool: p}, times: 2, every: 100ms, expect: {keys: []}}
    - {acquire: {pool: p, tenant: b, cost: 6, rate_only: true}, at: +1s, times: 20, every: 1s}
  - {next_due: {pool: p}, expect: {keys: [job]}}

- name: a worker on a slow timer keeps one slot, whatever its room
  policy: {pools: [{name: p, max_active: 3, permit_ttl: 25s, lanes: [{name: high}, {name: low}], categories: {high: high}}]}
  steps:
  - {acquire: {pool: p, tenant: b}, times: 3, expect: {granted: 3}}
  - {schedule: {pool: p, tenant: a, category: high, key: "k{n}"}, times: 10}
  - {next_due: {pool: p, tenant: a, max_items: 10}, times: 2, every: 20s, expect: {keys: []}}
  - {at: 30s, acquire: {pool: p, tenant: b}, times: 3, expect: {granted: 2}}

- name: polled entries keep their turns against waiters in another track
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      categories: {x: default}
      buckets:
      - {name: rate, scope: POOL, capacity: 20, refill: 10, period: 1s}
      - {name: idle, scope: POOL, capacity: 1000, refill: 1000, period: 1s, categories: [x]}
  steps:
  - {acquire: {pool: p, tenant: c, cost: 20, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: x, key: "k{n}"}, times: 200}
  - {acquire: {pool: p, tenant: b, max_wait: 1m}, times: 200, expect: {waiting: 200}}
  - {next_due: {pool: p, max_items: 20}, expect: {keys: []}}
  - repeat: 10
    steps:
    - {at: +100ms, tick: {}, times: 9, every: 100ms}
    - {at: +100ms, next_due: {pool: p, max_items: 20}, expect: {claims: {a: {between: [4, 6]}}}}

- name: an urgent entry keeps its tenant's slot for a worker that polls on a timer
  policy: {pools: [{name: p, lanes: [{name: high}, {name: low}], categories: {high: high}, tenants: {defaults: {max_active: 1}}}]}
  steps:
  - {acquire: {pool: p, tenant: a, ttl: 1s}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: high, key: code}}
  - {acquire: {pool: p, tenant: a, max_wait: 1m, ttl: 1s}, times: 3, expect: {waiting: 3}}
  - {at: 500ms, next_due: {pool: p}, expect: {keys: []}}
  - {at: 1s, tick: {}}
  - {restore: {}}
  - {at: 1500ms, next_due: {pool: p}, expect: {keys: []}}  # one waiter has passed it
  - {at: 2s, tick: {}}
  - {at: 2500ms, next_due: {pool: p}, expect: {keys: [code]}}

- name: an urgent waiter whose tokens go to others keeps its tenant's slot
  policy: &capped
    pools:
    - name: p
      lanes: [{name: high}, {name: low}]
      categories: {sms: high}
      tenants: {defaults: {max_active: 1}}
      buckets: [{name: sms, scope: POOL, capacity: 20, refill: 1, period: 1s, categories: [sms]}]
  steps:
  - {acquire: {pool: p, tenant: b, category: sms, cost: 20, rate_only: true}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, category: sms, cost: 20, max_wait: 1m, ttl: 1h}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: a, ttl: 2s}, expect: {granted: 1}}
  - {at: 1s, acquire: {pool: p, tenant: b, category: sms, rate_only: true}, expect: {granted: 1}}
  - {restore: {}}
  - {at: 2s, tick: {}}
  - {acquire: {pool: p, tenant: a, ttl: 2s}, expect: {granted: 0, reason: TENANT_CAP}}
  - {at: 21s, tick: {}}
  - {state: {pool: p}, expect: {waiting: 0, active: 1}}

- name: a waiter whose tokens nobody else takes keeps no slot, and waits for one running job
  policy: *capped
  steps:
  - {acquire: {pool: p, tenant: b, category: sms, cost: 20, rate_only: true}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, category: sms, cost: 20, max_wait: 1m, ttl: 1h}, expect: {waiting: 1}}
  - repeat: 7
    steps:
    - {acquire: {pool: p, tenant: a, ttl: 1s}, expect: {granted: 1}}
    - {at: +2s, tick: {}}
  - {at: 19s, acquire: {pool: p, tenant: a, ttl: 3s}, expect: {granted: 1}}
  - {at: 22s, acquire: {pool: p, tenant: a}, expect: {granted: 0, reason: TENANT_CAP}}
  - {state: {pool: p}, expect: {waiting: 0, active: 1}}

- name: entries that wait for a busy worker keep no slot from their own lane
  policy: {pools: [{name: p, tenants: {defaults: {max_active: 1}}}]}
  steps:
  - {schedule: {pool: p, tenant: b, key: "b{n}"}, times: 2}
  - {schedule: {pool: p, tenant: a, key: job}}
  - {next_due: {pool: p}, expect: {claims: {b: 1}}}
  - {acquire: {pool: p, tenant: a}, expect: {granted: 1}}

- name: an urgent entry keeps its tenant's slot while its worker runs a long job
  policy: {pools: [{name: p, lanes: [{name: high}, {name: low}], categories: {high: high}, tenants: {defaults: {max_active: 1}}}]}
  steps:
  - {schedule: {pool: p, tenant: b, category: high, key: long}}
  - {next_due: {pool: p, ttl: 5m}, expect: {keys: [long]}}
  - {schedule: {pool: p, tenant: a, category: high, key: code}}
  - {acquire: {pool: p, tenant: a, ttl: 1s}, expect: {granted: 1}}
  - {restore: {}}
  - {at: 4m, acquire: {pool: p, tenant: a}, expect: {granted: 0, reason: TENANT_CAP}}
  - {at: 6m, tick: {}}
  - {acquire: {pool: p, tenant: a}, expect: {granted: 1}}

- name: an entry keeps a slot once another tenant has taken one of its tokens, however far away they are
  policy: &slow
    pools:
    - name: p
      lanes: [{name: high}, {name: low}]
      categories: {sms: high}
      tenants: {defaults: {max_active: 1}}
      buckets: [{name: sms, scope: POOL, capacity: 20, refill: 1, period: 1m, categories: [sms]}]
  steps:
  - {acquire: {pool: p, tenant: b, category: sms, cost: 19, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: sms, key: large, cost: 20}}
  - {acquire: {pool: p, tenant: a, ttl: 2s}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, category: sms, rate_only: true}, expect: {granted: 1}}
  - {at: 1110s, next_due: {pool: p}, expect: {keys: []}}
  - {acquire: {pool: p, tenant: a}, expect: {granted: 0, reason: TENANT_CAP}}

- name: a slower refill ends a kept slot
  policy: *capped
  steps:
  - {acquire: {pool: p, tenant: b, category: sms, cost: 20, rate_only: true}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: a, category: sms, cost: 4, max_wait: 1m}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: a, ttl: 2s}, expect: {granted: 1}}
  - {at: 1s, acquire: {pool: p, tenant: b, category: sms, rate_only: true}, expect: {granted: 1}}
  - {at: 2s, acquire: {pool: p, tenant: a}, expect: {granted: 0, reason: TENANT_CAP}}
  - {policy: *slow}
  - {at: 10s, acquire: {pool: p, tenant: a}, expect: {granted: 1}}

- name: a lower lane gets no slot while a waiter is behind entries at the cycle limit
  policy:
    pools:
    - name: p
      max_active: 4
      lanes: [{name: high, tenant_cycle_limit: 1}, {name: low}]
      categories: {high: high}
      tenants: {overrides: [{id: a, weight: 10}]}
  steps:
  - {acquire: {pool: p, tenant: b, category: high, ttl: 1s}, times: 4, expect: {granted: 4}}
  - {schedule: {pool: p, tenant: a, category: high, key: "a{n}"}, times: 3}
  - {schedule: {pool: p, tenant: c, key: "c{n}"}, times: 3}
  - {next_due: {pool: p}, expect: {keys: []}}
  - {acquire: {pool: p, tenant: b, category: high, max_wait: 1m}, times: 3, expect: {waiting: 3}}
  - {at: 1s, next_due: {pool: p, max_items: 4}, expect: {claims: {a: 1}}}
