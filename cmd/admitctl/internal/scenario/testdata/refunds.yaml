# A refund returns only the tokens that time has not refilled since the grant.
policy:
  pools:
  - {name: llm, permit_ttl: 10m, buckets: [{name: tpm, scope: POOL, capacity: 90000, refill: 90000, period: 1m}]}
tests:
- name: a slow call that used little does not let more than the capacity start in one instant
  steps:
  - {at: 0s, acquire: {pool: llm, tenant: a, cost: 60000, as: slow}, expect: {granted: 1}}
  - {at: 45s, state: {pool: llm}, expect: {buckets: {tpm: 90000}}}
  - {acquire: {pool: llm, tenant: b, cost: 1000}, times: 90, expect: {granted: 90}}
  - {release: {permit: slow, actual_cost: 1500}, expect: {ok: true}}
  - {acquire: {pool: llm, tenant: b, cost: 1000}, times: 90, expect: {granted: 0}}

- name: five slow calls that end together do not multiply the capacity
  steps:
  - {at: 0s, acquire: {pool: llm, tenant: a, cost: 90000, as: "slow{n}"}, times: 5, every: 1m, expect: {granted: 5}}
  - {at: 5m, acquire: {pool: llm, tenant: b, cost: 90000}, expect: {granted: 1}}
  - repeat: 5
    steps:
    - {release: {permit: "slow{i}", outcome: FAILED, actual_cost: 0}, expect: {ok: true}}
    - {acquire: {pool: llm, tenant: b, cost: 90000}}
  - {state: {pool: llm}, expect: {tenants: {b: {active: 1}}}}

- name: the part of an estimate that time has not covered comes back
  steps:
  - {at: 0s, acquire: {pool: llm, tenant: a, cost: 60000, as: slow}, expect: {granted: 1}}
  - {at: 10s, acquire: {pool: llm, tenant: b, cost: 45000}, expect: {granted: 1}}
  - {release: {permit: slow, outcome: NOT_STARTED, actual_cost: 0}}
  - {state: {pool: llm}, expect: {buckets: {tpm: 45000}}}

- name: two permits cannot both get back the same uncovered tokens
  steps:
  - {at: 0s, acquire: {pool: llm, tenant: a, cost: 30000, as: "slow{n}"}, times: 2, expect: {granted: 2}}
  - {at: 30s, acquire: {pool: llm, tenant: b, cost: 75000}, expect: {granted: 1}}
  - repeat: 2
    steps:
    - {release: {permit: "slow{i}", actual_cost: 0}}
    - {state: {pool: llm}, expect: {buckets: {tpm: 15000}}}

- name: a bucket that stayed busy refunds in full, however late
  steps:
  - {at: 0s, acquire: {pool: llm, tenant: a, cost: 300, as: "slow{n}"}, times: 300, expect: {granted: 300}}
  - {at: 10s, acquire: {pool: llm, tenant: b, cost: 15000}, times: 12, every: 10s, expect: {granted: 12}}
  - repeat: 300
    steps:
    - {release: {permit: "slow{i}", actual_cost: 100}}
  - {state: {pool: llm}, expect: {buckets: {tpm: 60000}}}
