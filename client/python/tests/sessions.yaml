pools:
- name: open
  buckets: [{name: ample, scope: POOL, capacity: 1000000, refill: 1000000, period: 1s}]
  max_active: 1000
  tenants: {defaults: {max_active: 1000}}
- name: single
  max_active: 100
  tenants: {defaults: {max_active: 1}}
- name: counted
  max_active: 1000
  buckets: [{name: calls, scope: TENANT, capacity: 1000000, refill: 1, period: 24h}]
  tenants: {defaults: {max_active: 1000}}
