# A tenant's settings are the defaults, then its plan, then its own.
policy:
  pools:
  - name: api
    max_active: 3
    buckets:
    - {name: rate, scope: TENANT, capacity: 1, refill: 1, period: 1m}
    - {name: monthly, scope: TENANT, capacity: 1, window: MONTH}
    lanes: [{name: paid}, {name: unpaid}]
    tenants:
      default_plan: free
      plans:
        free: {max_active: 1, buckets: {rate: {capacity: 6, refill: 6}, monthly: {capacity: 10}}}
        pro: {lane: paid, buckets: {rate: {capacity: 60, refill: 60}, monthly: {capacity: 100}}}
        suspended: {buckets: {monthly: {blocked: true}}}
      overrides:
      - {id: bursty, plan: pro, buckets: {rate: {capacity: 90}}}
      - {id: excused, plan: suspended, buckets: {monthly: {capacity: 5}}}
tests:
- name: an upgrade applies at once and keeps the usage
  steps:
  - {acquire: {pool: api, tenant: a, cost: 3, rate_only: true}, times: 3, expect: {granted: 2, reason: TENANT_RATE}}
  - {update_tenant: {pool: api, tenant: a, plan: pro}}
  - {restore: {}}
  - {state: {pool: api}, expect: {tenant_buckets: {a: {rate: 54, monthly: 94}}}}
  - {update_tenant: {pool: api, tenant: a, clear: [plan]}}
  - {state: {pool: api}, expect: {tenant_buckets: {a: {rate: 0, monthly: 4}}}}

- name: a window's usage survives a smaller plan and a blocked one
  steps:
  - {update_tenant: {pool: api, tenant: a, plan: pro}}
  - {acquire: {pool: api, tenant: a, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {update_tenant: {pool: api, tenant: a, plan: free}}
  - {update_tenant: {pool: api, tenant: a, plan: suspended}}
  - {acquire: {pool: api, tenant: a}, expect: {shed: 1, reason: BLOCKED}}
  - {restore: {}}
  - {update_tenant: {pool: api, tenant: a, plan: pro}}
  - {state: {pool: api}, expect: {tenant_buckets: {a: {rate: 58, monthly: 40}}}}  # the rate kept one period's debt

- name: a tenant's own settings win, field by field
  steps:
  - {acquire: {pool: api, tenant: bursty, cost: 90, rate_only: true}, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: bursty, rate_only: true}, expect: {shed: 1, retry_after: 1s}}
  - {acquire: {pool: api, tenant: excused, rate_only: true}, expect: {granted: 1}}
  - {update_tenant: {pool: api, tenant: a, max_active: 2}}
  - {update_tenant: {pool: api, tenant: a, plan: pro}}
  - {acquire: {pool: api, tenant: a}, times: 3, expect: {granted: 2, reason: TENANT_CAP}}

- name: an upgrade starts waiting work
  steps:
  - {acquire: {pool: api, tenant: a, max_wait: 1m, as: "P{n}"}, times: 2, expect: {granted: 1, waiting: 1}}
  - {update_tenant: {pool: api, tenant: a, plan: pro}}
  - {state: {pool: api}, expect: {active: 2, waiting: 0}}

- name: due entries move to the new plan's lane
  steps:
  - {schedule: {pool: api, tenant: a, key: first}}
  - {at: 1s, schedule: {pool: api, tenant: b, key: second}}
  - {update_tenant: {pool: api, tenant: b, plan: pro}}
  - {next_due: {pool: api, max_items: 1}, expect: {keys: [second]}}

- name: an unknown plan changes nothing
  steps:
  - {update_tenant: {pool: api, tenant: a, plan: gold}, expect: {error: INVALID_FIELD}}
