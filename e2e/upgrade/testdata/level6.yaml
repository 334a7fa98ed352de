# Appended to the pools of policy.yaml if the release has feature level 6 or higher.
- name: billing
  permit_ttl: 1h
  usage: {}
  limits: {ended_permits: 5} # so that both versions evict
  buckets:
  - {name: quota, scope: TENANT, capacity: 10, one_shot: true}
  - {name: personal, scope: KEY, key: user, capacity: 10, window: MONTH}
