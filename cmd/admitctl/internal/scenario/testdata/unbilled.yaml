# A call that the provider does not bill counts against rates, and not against allowances.
policy:
  pools:
  - name: llm
    permit_ttl: 10m
    buckets:
    - {name: rate, scope: POOL, capacity: 100, refill: 1, period: 1h}
    - {name: calls, scope: POOL, capacity: 10, refill: 1, period: 1h, charge: PERMIT}
    - {name: daily-calls, scope: POOL, capacity: 10, window: DAY, charge: PERMIT}
    - {name: trial, scope: TENANT, capacity: 100, one_shot: true}
    - {name: input, scope: KEY, key: user, capacity: 100, window: DAY, meter: input}
tests:
- name: allowances are refunded, and rates keep the estimate
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 30, costs: {input: 20}, keys: {user: u}, as: call}}
  - {release: {permit: call, outcome: FAILED, unbilled: true}, expect: {ok: true}}
  - acquire: {pool: llm, tenant: a, keys: {user: u}, report_limits: true}
    expect: {limits: {rate: {remaining: 69}, calls: {remaining: 8}, daily-calls: {remaining: 9}, trial: {remaining: 99}, input: {remaining: 99}}}

- name: actual_cost settles only the rates
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 30, keys: {user: u}, as: call}}
  - {release: {permit: call, actual_cost: 40, unbilled: true}, expect: {ok: true}}
  - acquire: {pool: llm, tenant: a, keys: {user: u}, report_limits: true}
    expect: {limits: {rate: {remaining: 59}, calls: {remaining: 8}, daily-calls: {remaining: 9}, trial: {remaining: 99}, input: {remaining: 99}}}

- name: a meter in actual_costs is billed
  steps:
  - {acquire: {pool: llm, tenant: a, cost: 30, costs: {input: 20}, keys: {user: u}, as: call}}
  - {release: {permit: call, actual_costs: {input: 5}, unbilled: true}, expect: {ok: true}}
  - acquire: {pool: llm, tenant: a, keys: {user: u}, report_limits: true}
    expect: {limits: {rate: {remaining: 69}, calls: {remaining: 8}, daily-calls: {remaining: 9}, trial: {remaining: 99}, input: {remaining: 94}}}
