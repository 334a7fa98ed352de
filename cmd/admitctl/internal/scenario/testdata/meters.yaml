# Meters: one request, a different cost for each bucket, one decision.
policy:
  pools:
  - name: llm
    permit_ttl: 10m
    buckets:
    - {name: rpm, scope: POOL, capacity: 10, refill: 10, period: 10s, charge: PERMIT}
    - {name: input, scope: POOL, capacity: 1000, refill: 1000, period: 10s, meter: input}
    - {name: output, scope: POOL, capacity: 100, refill: 100, period: 10s, meter: output}
    - {name: total, scope: TENANT, capacity: 5000, refill: 5000, period: 10s}
tests:
- name: a provider's six limits are charged together or not at all
  policy:
    pools:
    - name: llm
      max_active: 200
      fairness: {unit: COST, protect: true}
      lanes: [{name: all}]
      categories: {large: all, small: all}
      buckets:
      - {name: rpm, scope: POOL, capacity: 500, refill: 500, period: 1m, charge: PERMIT}
      - {name: input, scope: POOL, capacity: 400000, refill: 400000, period: 1m, meter: input}
      - {name: output, scope: POOL, capacity: 80000, refill: 80000, period: 1m, meter: output}
      - {name: large-model, scope: POOL, capacity: 50, refill: 50, period: 1m, charge: PERMIT, categories: [large]}
      - {name: budget, scope: TENANT, capacity: 5000000, window: MONTH, time_zone: America/Los_Angeles}
      - {name: per-user, scope: KEY, key: user, capacity: 20, refill: 20, period: 1m, charge: PERMIT}
  steps:
  - acquire: {pool: llm, tenant: acme, category: large, cost: 3100, costs: {input: 3000, output: 100}, keys: {user: u7}}
    times: 21
    expect: {granted: 20, shed: 1, reason: KEY_RATE, blocking: [per-user], retry_after: 3s}
  - {restore: {}}
  - state: {pool: llm}
    expect:
      active: 20
      buckets: {rpm: 480, input: 340000, output: 78000, large-model: 30}
      tenant_buckets: {acme: {budget: 4938000}}

- name: each bucket charges its own meter
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 330, costs: {input: 300, output: 30}}, expect: {granted: 1}}
  - {state: {pool: llm}, expect: {buckets: {rpm: 9, input: 700, output: 70}, tenant_buckets: {a: {total: 4670}}}}

- name: an omitted meter is charged the cost
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 40, costs: {input: 300}}, expect: {granted: 1}}
  - {acquire: {pool: llm, tenant: a, cost: 5}, expect: {granted: 1}}
  - {state: {pool: llm}, expect: {buckets: {input: 695, output: 55}}}

- name: a cost of 0 passes an empty bucket
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {input: 1, output: 100}}, expect: {granted: 1}}
  - {acquire: {pool: llm, tenant: a, costs: {input: 9, output: 0}}, expect: {granted: 1}}
  - {state: {pool: llm}, expect: {buckets: {rpm: 8, input: 990, output: 0}}}

- name: one short meter refuses the request, charges nothing and says when to return
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {input: 100, output: 90}}, expect: {granted: 1}}
  - acquire: {pool: llm, tenant: a, costs: {input: 100, output: 30}}
    expect: {shed: 1, reason: POOL_RATE, blocking: [output], retry_after: 2s}
  - {state: {pool: llm}, expect: {buckets: {rpm: 9, input: 900, output: 10}, tenant_buckets: {a: {total: 4999}}}}
  - {at: 1999ms, acquire: {pool: llm, tenant: a, costs: {input: 100, output: 30}}, expect: {shed: 1}}
  - {at: 2s, acquire: {pool: llm, tenant: a, costs: {input: 100, output: 30}}, expect: {granted: 1}}

- name: a waiting request is granted when its slowest meter has refilled
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {input: 1000, output: 100}}, expect: {granted: 1}}
  - {acquire: {pool: llm, tenant: a, costs: {input: 100, output: 30}, max_wait: 10s, as: W}, expect: {waiting: 1}}
  - {restore: {}}
  - {at: 2999ms, tick: {}, expect: {grants: []}}
  - {at: 3s, state: {pool: llm}, expect: {grants: [W], buckets: {input: 200, output: 0}}}

- name: only the meter counts against its bucket's capacity
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {output: 101}}, expect: {shed: 1, reason: NEVER_GRANTABLE, retry_after: none}}
  - {acquire: {pool: llm, tenant: a, cost: 2000, costs: {input: 1, output: 1}}, expect: {granted: 1}}

- name: a meter that the pool lacks is an error
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {inptu: 1}}, expect: {error: INVALID_FIELD}}
  - {schedule: {pool: llm, tenant: a, key: k, costs: {inptu: 1}}, expect: {error: INVALID_FIELD}}
  - {state: {pool: llm}, expect: {due: 0, buckets: {rpm: 10}}}

- name: a release settles each meter, down or up
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 380, costs: {input: 300, output: 80}, as: P}, expect: {granted: 1}}
  - {restore: {}}
  - {release: {permit: P, actual_cost: 370, actual_costs: {input: 350, output: 20}}, expect: {ok: true, bucket_ignored: false}}
  - {state: {pool: llm}, expect: {buckets: {rpm: 9, input: 650, output: 80}, tenant_buckets: {a: {total: 4630}}}}

- name: actual_cost settles only the meters that were charged the cost
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 50, costs: {input: 300}, as: P}, expect: {granted: 1}}
  - {release: {permit: P, actual_cost: 10}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {input: 700, output: 90}}}

- name: a meter estimated at 0 is settled too
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {output: 0}, as: P}, expect: {granted: 1}}
  - {release: {permit: P, actual_costs: {output: 60}}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {output: 40}}}

- name: a meter refunds nothing that time has refilled
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {output: 100}, as: P}, expect: {granted: 1}}
  - {at: 10s, acquire: {pool: llm, tenant: b, costs: {output: 100}}, expect: {granted: 1}}
  - {release: {permit: P, actual_costs: {output: 0}}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {output: 0}}}

- name: an unknown meter does not fail a release
  steps:
  - {acquire: {pool: llm, tenant: a, costs: {output: 50}, as: P}, expect: {granted: 1}}
  - {release: {permit: P, actual_costs: {output: 20, images: 3}}, expect: {ok: true, bucket_ignored: true}}
  - {state: {pool: llm}, expect: {active: 0, buckets: {output: 80}}}
