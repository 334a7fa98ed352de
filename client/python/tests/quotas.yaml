pools:
- name: llm
  max_active: 100
  buckets:
  - {name: input, scope: POOL, capacity: 1000, refill: 1, period: 1h, meter: input}
  - {name: output, scope: POOL, capacity: 100, refill: 1, period: 1h, meter: output}
  - {name: per-user, scope: KEY, key: user, capacity: 2, refill: 1, period: 1h, charge: PERMIT}
  tenants: {defaults: {max_active: 100}}
- name: protected
  max_active: 100
  fairness: {protect: true}
  buckets: [{name: provider, scope: POOL, capacity: 10, refill: 1, period: 1h}]
  tenants: {defaults: {max_active: 100}}
- name: single
  max_active: 1
  tenants: {defaults: {max_active: 1}}
- name: trial
  buckets: [{name: calls, scope: TENANT, capacity: 5, one_shot: true}]
- name: adaptive
  buckets: [{name: calls, scope: POOL, capacity: 2, concurrent: true, adaptive: {min: 1}}]
