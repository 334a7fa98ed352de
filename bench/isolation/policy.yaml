# No limit binds, so that only the way to a decision is measured.
pools:
- name: quiet
  buckets: [{name: rate, scope: TENANT, capacity: 10000000, refill: 10000000, period: 1s}]
- name: flood
  buckets: [{name: rate, scope: TENANT, capacity: 10000000, refill: 10000000, period: 1s}]
  lanes: [{name: urgent}, {name: bulk}]
  categories: {otp: urgent, news: bulk}
  limits: {new_tenants_per_second: 1000000, entries: 20000000, entries_per_tenant: 10000000}
- name: ledger
  buckets: [{name: budget, scope: TENANT, capacity: 1000, window: MONTH}]
  usage: {}
  limits: {new_tenants_per_second: 1000000}
