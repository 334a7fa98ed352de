# Appended to the pools of policy.yaml if the release has feature level 3 or higher.
- name: sliding
  permit_ttl: 1h
  buckets:
  - {name: hourly, scope: POOL, capacity: 1, sliding: true, period: 1h}
  - {name: minute, scope: TENANT, capacity: 1000, window: MINUTE}
