pools:
# The workers' pool. Its limits match those of nginx in load_test.go. Any failed or expired attempt leaves a dead letter.
- name: email
  max_active: 10
  permit_ttl: 90s
  retry: {max_attempts: 1}
  buckets: [{name: provider, scope: POOL, capacity: 10, refill: 50, period: 1s}]
# For individual calls.
- name: calls
  permit_ttl: 1h
# Holds jobs and a permit that must survive every step.
- name: stored
  permit_ttl: 1h
# The other pools are for the checks in features_test.go.
- name: quotas
  permit_ttl: 1h
  events: {}
  fairness: {protect: true}
  buckets:
  - {name: input, scope: POOL, capacity: 100000, refill: 1, period: 1s, meter: input}
  - {name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 24h, charge: PERMIT}
  - {name: budget, scope: TENANT, capacity: 100000, window: MONTH}
- name: sliding
  permit_ttl: 1h
  buckets:
  - {name: hourly, scope: POOL, capacity: 1, sliding: true, period: 1h}
  - {name: minute, scope: TENANT, capacity: 1000, window: MINUTE}
- name: gpus
  permit_ttl: 1h
  usage: {by: [endpoint]}
  finished_jobs: {}
  buckets:
  - {name: gpus, scope: POOL, concurrent: true, capacity: 8}
  - {name: per-endpoint, scope: KEY, key: endpoint, concurrent: true, charge: PERMIT, capacity: 8, adaptive: {min: 2}}
- name: plans
  permit_ttl: 1h
  stop_at_dead_letter: true
  usage: {}
  buckets:
  - {name: quota, scope: TENANT, capacity: 10, one_shot: true}
  - {name: per-endpoint, scope: KEY, key: endpoint, concurrent: true, charge: PERMIT, capacity: 8, adaptive: {min: 2}}
  tenants:
    default_plan: free
    plans:
      free: {max_active: 1}
      pro: {buckets: {quota: {capacity: 100}}}
- name: billing
  permit_ttl: 1h
  usage: {}
  limits: {ended_permits: 5} # so that both versions evict
  buckets:
  - {name: quota, scope: TENANT, capacity: 10, one_shot: true}
  - {name: personal, scope: KEY, key: user, capacity: 10, window: MONTH}
- name: throttled
  permit_ttl: 1h
  max_pause: 1s
  lanes: [{name: urgent, account_throttling: true}]
  buckets: [{name: provider, scope: POOL, capacity: 100, refill: 100, period: 1s}]
  envoy: # so that both versions store keep_tenant_names
    rules: [{name: customer, match: {customer: "*"}, tenant: "{customer}", keep_tenant_names: true, buckets: [provider]}]
- name: kinds
  permit_ttl: 1h
  lanes: [{name: shared, batch: {size: 2, shared: true}, retry: {max_attempts: 7}}]
  categories: {push: shared}
  worker_categories: [push]
  tenants:
    overrides: [{id: acme, max_active: 5}]
- name: crawl
  permit_ttl: 1h
  max_active: 10
  fairness: {unit: COST}
  buckets: [{name: host, scope: KEY, key: host, all_tenants: true, capacity: 1, refill: 1, period: 24h, charge: PERMIT}]
  lanes: [{name: urgent}, {name: bulk, min_share: 20}]
  categories: {preview: urgent, page: bulk}
- name: reminders
  permit_ttl: 1h
  events: {}
  usage: {}
  finished_jobs: {}
  buckets: [{name: quota, scope: TENANT, capacity: 10, one_shot: true}]
# For full_test.go.
- {name: yearly, usage: {}}
- {name: backlog}
- {name: brief}
