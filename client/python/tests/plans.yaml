pools:
- name: api
  buckets:
  - {name: requests, scope: TENANT, capacity: 5, refill: 1, period: 1h}
  - {name: monthly, scope: TENANT, capacity: 100, window: MONTH}
  - {name: spend, scope: TENANT, meter: money, money: "2.00", refill_money: "0.25", period: 24h}
  - {name: shared, scope: POOL, capacity: 1000, refill: 1000, period: 1s}
  tenants:
    default_plan: free
    plans:
      free: {max_active: 2}
      pro: {buckets: {monthly: {capacity: 5000}}}
- name: jobs
- name: unrecorded
  finished_jobs: {max_count: 0}
- name: prepaid
  buckets: [{name: credit, scope: TENANT, one_shot: true, meter: money, money: "2.00"}]
