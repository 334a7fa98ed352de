# Buckets by category. The large model's bucket refills one token in 10 s.
policy:
  pools:
  - name: llm
    permit_ttl: 10m
    lanes: [{name: all}]
    categories: {large: all, huge: all, small: all}
    buckets:
    - {name: rpm, scope: POOL, capacity: 100, refill: 100, period: 100s}
    - {name: large-model, scope: POOL, capacity: 2, refill: 1, period: 10s, categories: [large, huge]}
tests:
- name: a bucket charges only its categories
  steps:
  - {acquire: {pool: llm, tenant: a, category: small}, times: 3, expect: {granted: 3}}
  - {acquire: {pool: llm, tenant: a}, expect: {granted: 1}}
  - {acquire: {pool: llm, tenant: a, category: large}, expect: {granted: 1}}
  - acquire: {pool: llm, tenant: a, category: huge}
    times: 2
    expect: {granted: 1, reason: POOL_RATE, blocking: [large-model], retry_after: 10s}
  - {state: {pool: llm}, expect: {buckets: {rpm: 94, large-model: 0}}}

- name: its capacity does not limit the cost of other categories
  steps:
  - {acquire: {pool: llm, tenant: a, category: large, cost: 3}, expect: {reason: NEVER_GRANTABLE}}
  - {acquire: {pool: llm, tenant: a, category: small, cost: 3}, expect: {granted: 1}}

- name: a blocked waiter holds up nobody, not even its own tenant
  steps:
  - {acquire: {pool: llm, tenant: a, category: large, max_wait: 1m, as: "L{n}"}, times: 3, expect: {granted: 2, waiting: 1}}
  - {acquire: {pool: llm, tenant: a, category: small}, expect: {granted: 1}}
  - {acquire: {pool: llm, tenant: a, category: small, max_wait: 1m}, expect: {granted: 1}}
  - {acquire: {pool: llm, tenant: b, category: small}, expect: {granted: 1}}
  - {restore: {}}
  - {at: 9999ms, tick: {}, expect: {grants: []}}
  - {at: 10s, tick: {}, expect: {grants: [L3]}}

- name: a blocked waiter keeps its place at the category's bucket
  steps:
  - {acquire: {pool: llm, tenant: a, category: large, cost: 2}, expect: {granted: 1}}
  - {acquire: {pool: llm, tenant: b, category: large, cost: 2, max_wait: 1m, as: W}, expect: {waiting: 1}}
  - {at: 10s, acquire: {pool: llm, tenant: a, category: large}, expect: {shed: 1}}
  - {acquire: {pool: llm, tenant: a, category: huge}, expect: {shed: 1}}
  - {at: 20s, tick: {}, expect: {grants: [W]}}

- name: blocked entries do not hold up later ones of the same tenant and lane
  steps:
  - {schedule: {pool: llm, tenant: a, key: "L{n}", category: large}, times: 50}
  - {at: 1s, schedule: {pool: llm, tenant: a, key: "S{n}", category: small}, times: 5}
  - {next_due: {pool: llm, max_items: 100}, expect: {claims: {a: 7}, attempts: {L1: 1, L2: 1, S5: 1}}}
  - {restore: {}}
  - {schedule: {pool: llm, tenant: a, key: plain}}
  - {next_due: {pool: llm, max_items: 100}, expect: {keys: [plain]}}
  - {at: 11s, next_due: {pool: llm, max_items: 100}, expect: {keys: [L3]}}

- name: a throttled or paused category bucket stops only its categories
  steps:
  - {acquire: {pool: llm, tenant: a, category: large, as: P}, expect: {granted: 1}}
  - {release: {permit: P, outcome: THROTTLED, retry_after: 30s, bucket: large-model}, expect: {ok: true}}
  - {acquire: {pool: llm, tenant: a, category: large}, expect: {reason: PROVIDER_PAUSED}}
  - {acquire: {pool: llm, tenant: a, category: small}, expect: {granted: 1}}
  - {pause: {pool: llm, bucket: large-model}}
  - {acquire: {pool: llm, tenant: a, category: small}, expect: {granted: 1}}

- name: a throttle pauses no bucket that the permit did not charge
  steps:
  - {acquire: {pool: llm, tenant: a, category: small, as: P}, expect: {granted: 1}}
  - {release: {permit: P, outcome: THROTTLED, retry_after: 30s}, expect: {ok: true}}
  - {acquire: {pool: llm, tenant: a, category: large}, expect: {reason: PROVIDER_PAUSED, blocking: [rpm]}}

- name: a release settles no bucket of another category
  steps:
  - {acquire: {pool: llm, tenant: a, category: small, as: P}, expect: {granted: 1}}
  - {release: {permit: P, actual_cost: 10}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {rpm: 90, large-model: 2}}}

- name: a TENANT bucket by category blocks one category of one tenant
  policy:
    pools:
    - name: llm
      lanes: [{name: all}]
      categories: {large: all, small: all}
      buckets: [{name: own, scope: TENANT, capacity: 1, refill: 1, period: 10s, categories: [large]}]
  steps:
  - {acquire: {pool: llm, tenant: a, category: large, max_wait: 1m, as: "L{n}"}, times: 2, expect: {granted: 1, waiting: 1}}
  - {acquire: {pool: llm, tenant: a, category: small, max_wait: 1m}, times: 3, expect: {granted: 3}}
  - {acquire: {pool: llm, tenant: b, category: large}, times: 2, expect: {granted: 1, reason: TENANT_RATE}}
  - {at: 10s, tick: {}, expect: {grants: [L2]}}

- name: a blocked category in a higher lane does not hold up a lower lane
  policy:
    pools:
    - name: llm
      lanes: [{name: high}, {name: low}]
      categories: {large: high, small: low}
      buckets:
      - {name: rpm, scope: POOL, capacity: 100, refill: 100, period: 100s}
      - {name: large-model, scope: POOL, capacity: 1, refill: 1, period: 10s, categories: [large]}
  steps:
  - {acquire: {pool: llm, tenant: a, category: large, max_wait: 1m}, times: 2, expect: {granted: 1, waiting: 1}}
  - {acquire: {pool: llm, tenant: b, category: small}, expect: {granted: 1}}
  - {schedule: {pool: llm, tenant: b, key: k, category: small}}
  - {next_due: {pool: llm}, expect: {keys: [k]}}
