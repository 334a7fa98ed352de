# report_limits on grants and observed on releases.
policy:
  pools:
  - name: llm
    permit_ttl: 10m
    lanes: [{name: high}, {name: low, leave_tokens: {input: 100}}]
    categories: {large: high, small: high, bulk: low}
    tenants: {defaults: {lane: high}}
    buckets:
    - {name: input, scope: POOL, capacity: 1000, refill: 100, period: 1s, meter: input}
    - {name: large-model, scope: POOL, capacity: 5, refill: 1, period: 2s, charge: PERMIT, categories: [large]}
    - {name: budget, scope: TENANT, capacity: 9000, window: DAY}
    - {name: per-user, scope: KEY, key: user, capacity: 20, refill: 20, period: 1m, charge: PERMIT}
tests:
- name: a grant reports every bucket that it charged
  start: 2030-01-01T20:00:00Z
  steps:
  - acquire: {pool: llm, tenant: a, category: large, cost: 400, costs: {input: 250}, keys: {user: u}, report_limits: true}
    expect:
      limits:
        input: {scope: POOL, capacity: 1000, remaining: 750, full_in: 2500ms}
        large-model: {scope: POOL, capacity: 5, remaining: 4, full_in: 2s}
        budget: {scope: TENANT, capacity: 9000, remaining: 8600, full_in: 4h}
        per-user: {scope: KEY, capacity: 20, remaining: 19, full_in: 3s}

- name: and no other
  steps:
  - {acquire: {pool: llm, tenant: a, category: small, report_limits: true}, expect: {limits: {input: {remaining: 999}, budget: {remaining: 8999}}}}

- name: what a lane must leave does not count as remaining
  steps:
  - {acquire: {pool: llm, tenant: a, category: bulk, cost: 50, report_limits: true}, expect: {limits: {input: {remaining: 850}, budget: {}}}}

- name: a one_shot bucket is never full again
  policy: {pools: [{name: p, buckets: [{name: trial, scope: TENANT, capacity: 3, one_shot: true}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, report_limits: true}, expect: {limits: {trial: {remaining: 2, full_in: none}}}}

- name: observed lowers a bucket, which refills from there
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 100, as: P}, expect: {granted: 1}}
  - {release: {permit: P, observed: {input: 200}}, expect: {ok: true, bucket_ignored: false}}
  - {state: {pool: llm}, expect: {buckets: {input: 200}}}
  - {acquire: {pool: llm, tenant: b, cost: 500}, expect: {reason: POOL_RATE, retry_after: 3s}}
  - {restore: {}}
  - {at: 3s, acquire: {pool: llm, tenant: b, cost: 500}, expect: {granted: 1}}

- name: observed describes the time of the grant
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 100, as: "P{n}"}, times: 2, expect: {granted: 2}}
  - {at: 3500ms, release: {permit: P1, observed: {input: 200, budget: 500}}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {input: 550}, tenant_buckets: {a: {budget: 500}}}}
  - {at: 1m, release: {permit: P2, observed: {input: 0}}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {input: 1000}}}

- name: observed never raises a bucket
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 300, as: "P{n}"}, times: 2, expect: {granted: 2}}
  - {release: {permit: P1, observed: {input: 900}}, expect: {ok: true}}
  - {release: {permit: P2, observed: {input: 99999}}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {input: 400}}}

- name: a refund in the same release does not lift the bucket above it
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {input: 900}, as: P}, expect: {granted: 1}}
  - {release: {permit: P, actual_costs: {input: 100}, observed: {input: 300}}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {input: 300}}}

- name: observed reaches TENANT, KEY and window buckets
  steps:
  - {acquire: {pool: llm, tenant: a, keys: {user: u}, as: P}, expect: {granted: 1}}
  - {release: {permit: P, observed: {budget: 70, per-user: 0}}, expect: {ok: true}}
  - {acquire: {pool: llm, tenant: a, keys: {user: u}}, expect: {reason: KEY_RATE, retry_after: 3s}}
  - {at: 23h, state: {pool: llm}, expect: {tenant_buckets: {a: {budget: 70}, b: {budget: 9000}}}}
  - {at: 24h, state: {pool: llm}, expect: {tenant_buckets: {a: {budget: 9000}}}}

- name: a bucket that the permit did not charge is ignored
  steps:
  - {acquire: {pool: llm, tenant: a, category: small, as: "P{n}"}, times: 2, expect: {granted: 2}}
  - {release: {permit: P1, observed: {large-model: 0}}, expect: {ok: true, bucket_ignored: true}}
  - {release: {permit: P2, observed: {typo: 0, input: 10}}, expect: {ok: true, bucket_ignored: true}}
  - {state: {pool: llm}, expect: {buckets: {large-model: 5, input: 10}}}

- name: tenant_only cannot lower a POOL bucket
  steps:
  - {acquire: {pool: llm, tenant: a, as: P}, expect: {granted: 1}}
  - {release: {permit: P, tenant_only: true, observed: {input: 0, budget: 5}}, expect: {ok: true, bucket_ignored: true}}
  - {state: {pool: llm}, expect: {buckets: {input: 999}, tenant_buckets: {a: {budget: 5}}}}

- name: a repeated release observes nothing
  steps:
  - {acquire: {pool: llm, tenant: a, as: P}, expect: {granted: 1}}
  - {release: {permit: P, observed: {input: 0}}, expect: {ok: true}}
  - {at: 5s, release: {permit: P, observed: {input: 0}}, expect: {ok: false}}
  - {state: {pool: llm}, expect: {buckets: {input: 500}}}
