# Concurrency and order per key, for due entries.
policy:
  pools:
  - name: jobs
    permit_ttl: 1h
    retry: {max_attempts: 2, base: 10s, max: 10s}
    stop_at_dead_letter: false
  - name: mail
    permit_ttl: 1h
    buckets: [{name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 1m}]
tests:
- name: a busy key holds up no other key
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "x{n}", lock_key: x}, times: 2000}
  - {schedule: {pool: jobs, tenant: a, key: y1, lock_key: y}}
  - {schedule: {pool: jobs, tenant: a, key: free}}
  - {next_due: {pool: jobs, max_items: 10, as: c}, expect: {keys: [x1, y1, free]}}
  - {next_due: {pool: jobs, max_items: 10}, expect: {keys: [], held: {a: {reason: LOCK_BUSY}}}}
  - {explain: {pool: jobs, tenant: a, key: x2}, expect: {reason: LOCK_BUSY, blocking: [lock_key], waits_for: none}}
  - {schedule: {pool: jobs, tenant: b, key: other, lock_key: x}}
  - {next_due: {pool: jobs, max_items: 10}, expect: {keys: [other]}}
  - {restore: {}}
  - {release: {permit: c.x1}}
  - {next_due: {pool: jobs, max_items: 10}, expect: {keys: [x2]}}

- name: an Acquire and entries share a lock, by arrival
  steps:
  - {acquire: {pool: jobs, tenant: a, lock_key: x, as: A}, expect: {granted: 1}}
  - {schedule: {pool: jobs, tenant: a, key: k, lock_key: x}}
  - {next_due: {pool: jobs}, expect: {keys: []}}
  - {acquire: {pool: jobs, tenant: a, lock_key: x, max_wait: 1m, as: B}, expect: {waiting: 1}}
  - {release: {permit: A}, expect: {grants: []}}
  - {next_due: {pool: jobs, as: c}, expect: {keys: [k]}}
  - {acquire: {pool: jobs, tenant: a, lock_key: x}, expect: {reason: LOCK_BUSY}}
  - {release: {permit: c.k}, expect: {grants: [B]}}

- name: entries that no worker polls for keep no place at a lock
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, lock_key: x}}
  - {acquire: {pool: jobs, tenant: a, lock_key: x}, expect: {granted: 1}}

- name: a KEY bucket paces each value by itself
  steps:
  - {schedule: {pool: mail, tenant: a, key: "ana{n}", keys: {user: ana}}, times: 3}
  - {schedule: {pool: mail, tenant: a, key: bob1, keys: {user: bob}}}
  - {next_due: {pool: mail, max_items: 10}, expect: {keys: [ana1, bob1]}}
  - {explain: {pool: mail, tenant: a, key: ana2}, expect: {reason: KEY_RATE, blocking: [per-user]}}
  - {acquire: {pool: mail, tenant: a, keys: {user: bob}}, expect: {reason: KEY_RATE}}
  - {at: 59s, next_due: {pool: mail, max_items: 10}, expect: {keys: []}}
  - {at: 60s, next_due: {pool: mail, max_items: 10}, expect: {keys: [ana2]}}

- name: a retry is not overtaken, a dead letter lets the next one go, and a redriven entry goes last
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", lock_key: x, ordered: true}, times: 3}
  - {next_due: {pool: jobs, max_items: 10, as: c}, expect: {keys: [k1]}}
  - {release: {permit: c.k1, outcome: FAILED}}
  - {next_due: {pool: jobs, max_items: 10}, expect: {keys: []}}
  - {explain: {pool: jobs, tenant: a, key: k3}, expect: {reason: LOCK_BUSY, waits_for: k1}}
  - {restore: {}}
  - {at: 10s, next_due: {pool: jobs, max_items: 10, as: c}, expect: {keys: [k1], attempts: {k1: 2}}}
  - {release: {permit: c.k1, outcome: FAILED}}
  - {redrive: {pool: jobs}, expect: {redriven: 1}}
  - {next_due: {pool: jobs, max_items: 10, as: c}, expect: {keys: [k2]}}
  - {release: {permit: c.k2}}
  - {next_due: {pool: jobs, max_items: 10, as: c}, expect: {keys: [k3]}}
  - {release: {permit: c.k3}}
  - {next_due: {pool: jobs, max_items: 10}, expect: {keys: [k1]}}

- name: without ordered, a retry is overtaken
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", lock_key: x}, times: 2}
  - {next_due: {pool: jobs, max_items: 10, as: c}, expect: {keys: [k1]}}
  - {release: {permit: c.k1, outcome: FAILED}}
  - {next_due: {pool: jobs, max_items: 10}, expect: {keys: [k2]}}

- name: the order is that of scheduling, not of due times, and a replaced entry goes last
  steps:
  - {schedule: {pool: jobs, tenant: a, key: late, lock_key: x, ordered: true, due_in: 1m}}
  - {schedule: {pool: jobs, tenant: a, key: now, lock_key: x, ordered: true}}
  - {next_due: {pool: jobs}, expect: {keys: []}}
  - {schedule: {pool: jobs, tenant: a, key: late, lock_key: x, ordered: true, due_in: 2m}}
  - {next_due: {pool: jobs}, expect: {keys: [now]}}

- name: entries with a lock key are never batched
  policy: {pools: [{name: jobs, max_active: 2, lanes: [{name: bulk, batch: {size: 10}}]}]}
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", lock_key: "x{n}"}, times: 3}
  - {next_due: {pool: jobs, max_items: 10, batch: true}, expect: {keys: [k1, k2]}}

- name: a new KEY value waits while limits.keys is full
  policy:
    pools:
    - {name: mail, permit_ttl: 1h, limits: {keys: 1}, buckets: [{name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 1m}]}
  steps:
  - {schedule: {pool: mail, tenant: a, key: "k{n}", keys: {user: "u{n}"}}, times: 2}
  - {next_due: {pool: mail, max_items: 10}, expect: {keys: [k1]}}
  - {explain: {pool: mail, tenant: a, key: k2}, expect: {reason: CARDINALITY}}
  - {at: 61s, next_due: {pool: mail, max_items: 10}, expect: {keys: [k2]}}
