pools:
- name: api
  buckets:
  - {name: requests, scope: TENANT, capacity: 60, window: MINUTE}
