pools:
- name: api
  usage: {}  # for admitctl usage
  events: {}  # for quotas that are nearly or wholly spent
  buckets:
  # For each tenant: a burst of capacity requests, then refill in each period.
  - {name: requests, scope: TENANT, capacity: 3, refill: 3, period: 1m}
  tenants:
    defaults: {max_active: 20}  # requests in flight
