# An operator resets a bucket or returns some of its tokens.
policy:
  pools:
  - name: p
    permit_ttl: 10m
    buckets: [{name: b, scope: TENANT, capacity: 10, window: DAY}]
tests:
- name: a credit returns at most what is missing, and only to its tenant
  steps:
  - {acquire: {pool: p, tenant: a, cost: 7}}
  - {acquire: {pool: p, tenant: z, cost: 10}}
  - {credit_bucket: {pool: p, bucket: b, tenant: a, tokens: 4}, expect: {returned: 4}}
  - {credit_bucket: {pool: p, bucket: b, tenant: a, tokens: 4}, expect: {returned: 3}}
  - {reset_bucket: {pool: p, bucket: b, tenant: unseen}, expect: {returned: 0}}
  - {acquire: {pool: p, tenant: a, cost: 10}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: z}, expect: {reason: TENANT_RATE}}

- name: a reset clears debt
  policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 10, one_shot: true}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, as: call}}
  - {release: {permit: call, actual_cost: 18}}
  - {reset_bucket: {pool: p, bucket: b}, expect: {returned: 18}}
  - {acquire: {pool: p, tenant: a, cost: 10}, expect: {granted: 1}}

- name: an earlier permit does not get the tokens a second time
  steps:
  - {acquire: {pool: p, tenant: a, cost: 6, as: early}}
  - {reset_bucket: {pool: p, bucket: b, tenant: a}, expect: {returned: 6}}
  - {acquire: {pool: p, tenant: a, cost: 10}, expect: {granted: 1}}
  - {release: {permit: early, actual_cost: 0}}
  - {acquire: {pool: p, tenant: a}, expect: {reason: TENANT_RATE}}

- name: a pause stays
  policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 10, refill: 1, period: 1h}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, cost: 10}}
  - {pause: {pool: p, bucket: b}}
  - {reset_bucket: {pool: p, bucket: b}, expect: {returned: 10}}
  - {acquire: {pool: p, tenant: a}, expect: {reason: PROVIDER_PAUSED}}
  - {resume: {pool: p, bucket: b}}
  - {acquire: {pool: p, tenant: a, cost: 10}, expect: {granted: 1}}

- name: a parked entry is woken
  steps:
  - {acquire: {pool: p, tenant: a, cost: 8}}
  - {schedule: {pool: p, tenant: a, key: job, cost: 5}}
  - {next_due: {pool: p}, expect: {claims: {}}}
  - {credit_bucket: {pool: p, bucket: b, tenant: a, tokens: 3}}
  - {next_due: {pool: p}, expect: {claims: {a: 1}}}

- name: a waiter for a key is granted
  policy: {pools: [{name: p, buckets: [{name: b, scope: KEY, key: user, capacity: 1, refill: 1, period: 30s}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, keys: {user: u}}}
  - {acquire: {pool: p, tenant: a, keys: {user: u}, max_wait: 1m}}
  - {reset_bucket: {pool: p, bucket: b, tenant: a, key: other}, expect: {returned: 0}}
  - {state: {pool: p}, expect: {active: 1, waiting: 1}}
  - {reset_bucket: {pool: p, bucket: b, tenant: a, key: u}, expect: {returned: 1}}
  - {state: {pool: p}, expect: {active: 2, waiting: 0}}

- name: the fields must match the scope
  steps:
  - {reset_bucket: {pool: p, bucket: b}, expect: {error: INVALID_FIELD}}
  - {reset_bucket: {pool: p, bucket: b, tenant: a, key: u}, expect: {error: INVALID_FIELD}}
  - {reset_bucket: {pool: p, bucket: nope}, expect: {error: TARGET_NOT_FOUND}}
