# The policy of the workload in files.sh. Durations are long, so that little has expired when a test opens the data.
pools:
- name: jobs
  permit_ttl: 24h
  tenants: {defaults: {max_active: 20}}
  retry: {max_attempts: 3, base: 2h, max: 8h}
  stop_at_dead_letter: true
  cadences: [{name: hot, base: 1h, factor: 2, max: 8h}]
  events: {}
  usage: {}
  finished_jobs: {}
  limits: {new_tenants_per_second: 50}
- name: email
  permit_ttl: 24h
  max_pause: 1s
  tenants: {defaults: {max_active: 20}}
  buckets: [{name: provider, scope: POOL, capacity: 100, refill: 100, period: 1s, charge: PERMIT}]
  lanes:
  - {name: urgent, account_throttling: true}
  - {name: bulk, batch: {size: 3}}
  categories: {otp: urgent, newsletter: bulk}
- name: kinds
  permit_ttl: 24h
  buckets: [{name: calls, scope: POOL, capacity: 100, refill: 100, period: 1s, charge: PERMIT}]
  lanes:
  - {name: single, retry: {max_attempts: 7, base: 3h, max: 6h}}
  - {name: shared, batch: {size: 3, shared: true}}
  categories: {export: single, import: single, push: shared}
  worker_categories: [export, import, push]
  cadences: [{name: slow, base: 4h, factor: 2, max: 8h}]
  tenants:
    defaults: {max_active: 20}
    overrides: [{id: acme, weight: 2, max_active: 15}, {id: beta, weight: 2, max_active: 15}]
- name: api
  permit_ttl: 24h
  usage: {}
  buckets: [{name: quota, scope: TENANT, capacity: 100, one_shot: true}]
  tenants:
    default_plan: free
    plans:
      free: {max_active: 1}
      pro: {max_active: 5, buckets: {quota: {capacity: 1000}}}
- name: edge
  usage: {}
  buckets: [{name: exports, scope: TENANT, capacity: 10, window: MONTH}]
  envoy:
    rules:
    - {name: kept, match: {customer: "*"}, tenant: "{customer}", keep_tenant_names: true, buckets: [exports]}
    - {name: hashed, match: {user: "*"}, tenant: "{user}", keep_tenant_names: false, buckets: [exports]}
- name: crawl
  permit_ttl: 24h
  max_active: 10
  fairness: {unit: COST}
  finished_jobs: {}
  events: {}
  usage: {}
  buckets:
  - {name: host, scope: KEY, key: host, all_tenants: true, capacity: 1, refill: 1, period: 24h, charge: PERMIT}
  - {name: retired, scope: KEY, key: region, capacity: 100, refill: 100, period: 1s}
  lanes: [{name: urgent}, {name: bulk, min_share: 20}]
  categories: {preview: urgent, page: bulk}
  retry: {base: 2h, max: 8h}
  tenants: {defaults: {max_active: 5}}
- name: filler
  tenants: {defaults: {max_active: 1}}
