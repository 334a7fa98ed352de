# Appended to the pools of policy.yaml if the release has feature level 4 or higher.
- name: gpus
  permit_ttl: 1h
  usage: {by: [endpoint]}
  finished_jobs: {}
  buckets:
  - {name: gpus, scope: POOL, concurrent: true, capacity: 8}
  - {name: per-endpoint, scope: KEY, key: endpoint, concurrent: true, charge: PERMIT, capacity: 8, adaptive: {min: 2}}
