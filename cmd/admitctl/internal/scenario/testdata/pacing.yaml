# While queued work lacks a sliding or MINUTE POOL bucket, its tokens come back evenly.
policy:
  pools:
  - {name: minute, permit_ttl: 1h, buckets: [{name: b, scope: POOL, capacity: 60, window: MINUTE}]}
  - {name: sliding, permit_ttl: 1h, buckets: [{name: b, scope: POOL, capacity: 60, period: 1m, sliding: true}]}
tests:
- name: bursts within the limit never wait, even after a call was shed
  steps:
  - repeat: 3
    steps:
    - {at: +1m, acquire: {pool: minute, tenant: a}, times: 61, expect: {granted: 60, retry_after: 1m}}
    - {acquire: {pool: sliding, tenant: a}, times: 61, expect: {granted: 60, retry_after: 1m}}

- name: a lone backlog ends at most one period later, and the next burst is whole
  steps:
  - {schedule: {pool: minute, tenant: a, key: "k{n}"}, times: 120}
  - {next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 60}}}
  - {restore: {}}
  - {at: 60s, next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 1}}}
  - {restore: {}}
  - {at: 90s, next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 30}}}
  - {at: 119s, next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 29}}}
  - {at: 3m, acquire: {pool: minute, tenant: a}, times: 60, expect: {granted: 60}}

- name: a paced window starts at its boundary, although the log reaches it later
  steps:
  - {schedule: {pool: minute, tenant: a, key: "k{n}"}, times: 120}
  - {next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 60}}}
  - {at: 70s, tick: {}}
  - {at: 80s, next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 21}}}

- name: a reset gives out what is withheld
  steps:
  - {schedule: {pool: minute, tenant: a, key: "k{n}"}, times: 120}
  - {next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 60}}}
  - {at: 70s, reset_bucket: {pool: minute, bucket: b}, expect: {returned: 49}}
  - {next_due: {pool: minute, max_items: 200}, expect: {claims: {a: 60}}}

- name: a waiter for a whole window is not passed by small calls
  steps:
  - {acquire: {pool: minute, tenant: a, cost: 10}, expect: {granted: 1}}
  - {at: 30s, acquire: {pool: minute, tenant: b, cost: 60, max_wait: 1m, as: large}, expect: {waiting: 1}}
  - {at: 65s, acquire: {pool: minute, tenant: a}, expect: {shed: 1, reason: POOL_RATE}}
  - {at: 69s, tick: {}, expect: {grants: [large]}}

- name: a burst of separate calls comes back evenly too
  steps:
  - repeat: 60
    steps:
    - {at: +10ms, acquire: {pool: sliding, tenant: a}, expect: {granted: 1}}
  - {schedule: {pool: sliding, tenant: a, key: "k{n}"}, times: 120}
  - {next_due: {pool: sliding, max_items: 200}}
  - {at: 60010ms, next_due: {pool: sliding, max_items: 200}, expect: {claims: {a: 1}}}
  - repeat: 59
    steps:
    - {at: +10ms, next_due: {pool: sliding, max_items: 200}}
  - {at: 119010ms, next_due: {pool: sliding, max_items: 200}, expect: {claims: {a: 59}}}
