# 990 tenants are capped at one job each. The provider's rate is the bottleneck.
pools:
- name: jobs
  buckets:
  - {name: provider, scope: POOL, capacity: 1000, refill: 200, period: 1s}
  tenants:
    defaults: {max_active: 1}
    overrides:
    - {id: free1, max_active: 100}
    - {id: free2, max_active: 100}
    - {id: free3, max_active: 100}
    - {id: free4, max_active: 100}
    - {id: free5, max_active: 100}
    - {id: free6, max_active: 100}
    - {id: free7, max_active: 100}
    - {id: free8, max_active: 100}
    - {id: free9, max_active: 100}
    - {id: free10, max_active: 100}
