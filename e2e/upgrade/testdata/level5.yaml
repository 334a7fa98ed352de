# Appended to the pools of policy.yaml if the release has feature level 5 or higher.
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
