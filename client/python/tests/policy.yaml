pools:
- name: jobs
  max_active: 100
  retry: {max_attempts: 5, base: 1s, max: 1s}
  tenants: {defaults: {max_active: 100}}
- name: single
  max_active: 100
  tenants: {defaults: {max_active: 1}}
- name: tokens
  max_active: 100
  buckets: [{name: provider, scope: POOL, capacity: 10, refill: 10, period: 10h}]
  tenants: {defaults: {max_active: 100}}
- name: batches
  max_active: 100
  lanes: [{name: bulk, batch: {size: 3}}]
  tenants: {defaults: {max_active: 100}}
- name: control
  max_active: 100
  retry: {max_attempts: 1, base: 0.1s, max: 0.1s}
  buckets: [{name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 10h}]
  tenants: {defaults: {max_active: 100}}
  events: {}
- name: stream
  events: {}
