# Appended to the pools of policy.yaml if the release has feature level 2 or higher.
- name: quotas
  permit_ttl: 1h
  events: {}
  fairness: {protect: true}
  buckets:
  - {name: input, scope: POOL, capacity: 100000, refill: 1, period: 1s, meter: input}
  - {name: per-user, scope: KEY, key: user, capacity: 1, refill: 1, period: 24h, charge: PERMIT}
  - {name: budget, scope: TENANT, capacity: 100000, window: MONTH}
