# Concurrent buckets: a permit holds its tokens until it ends.
policy:
  pools:
  - name: p
    buckets:
    - {name: fleet, scope: POOL, capacity: 6, concurrent: true}
    - {name: plan, scope: TENANT, capacity: 5, concurrent: true}
    - {name: site, scope: KEY, key: site, capacity: 3, concurrent: true}
tests:
- name: each scope has its reason
  steps:
  - {acquire: {pool: p, tenant: a, keys: {site: x}}, times: 4, expect: {granted: 3, reason: KEY_CAP, retry_after: none}}
  - {acquire: {pool: p, tenant: a}, times: 3, expect: {granted: 2, reason: TENANT_CAP, retry_after: none}}
  - {acquire: {pool: p, tenant: b}, times: 2, expect: {granted: 1, reason: POOL_CAP, retry_after: none}}
  - {acquire: {pool: p, tenant: a, keys: {site: x}, rate_only: true, cost: 9}, expect: {granted: 1}}
- name: a release, a revocation and an expiry each serve the next waiter
  steps:
  - {acquire: {pool: p, tenant: a, cost: 3, keys: {site: x}, max_wait: 1m, as: "w{n}"}, times: 4, expect: {waiting: 3}}
  - {release: {permit: w1}, expect: {grants: [w2]}}
  - {restore: {}}
  - {revoke: {pool: p, permit: w2}, expect: {grants: [w3]}}
  - {at: 30s, tick: {}, expect: {grants: [w4]}}
- name: reports and resets change nothing
  steps:
  - {acquire: {pool: p, tenant: a, as: "p{n}"}, times: 5}
  - {release: {permit: p1, actual_cost: 9}}
  - {release: {permit: p2, outcome: NOT_STARTED}}
  - {release: {permit: p3, observed: {fleet: 0}}, expect: {bucket_ignored: true}}
  - {release: {permit: p4, outcome: THROTTLED, retry_after: 5s}}
  - {reset_bucket: {pool: p, bucket: fleet}, expect: {returned: 0}}
  - {acquire: {pool: p, tenant: b}, expect: {granted: 1}}
  - {state: {pool: p}, expect: {buckets: {fleet: 4}, tenant_buckets: {a: {plan: 4}}}}
  - {release: {permit: p5, outcome: THROTTLED, retry_after: 5s, bucket: fleet}}
  - {acquire: {pool: p, tenant: b}, expect: {reason: PROVIDER_PAUSED, retry_after: 5s}}
- name: a waiter that gives up frees its key for the next
  steps:
  - {acquire: {pool: p, tenant: a, cost: 2, keys: {site: x}}}
  - {acquire: {pool: p, tenant: a, cost: 3, keys: {site: x}, max_wait: 5s}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: a, keys: {site: x}, max_wait: 20s}, expect: {waiting: 1}}
  - {at: 5s, tick: {}}
  - {at: 5001ms, state: {pool: p}, expect: {active: 2, waiting: 0}}
- name: blocking and unblocking frees nothing
  steps:
  - {acquire: {pool: p, tenant: a, as: "p{n}"}, times: 4}
  - policy: {pools: [{name: p, buckets: [{name: fleet, scope: POOL, blocked: true}]}]}
  - {release: {permit: p1}}
  - policy: {pools: [{name: p, buckets: [{name: fleet, scope: POOL, capacity: 1, concurrent: true}]}]}
  - {release: {permit: p2}}
  - {release: {permit: p3}}
  - {acquire: {pool: p, tenant: a}, expect: {reason: POOL_CAP}}
  - {release: {permit: p4}}
  - {acquire: {pool: p, tenant: a}, times: 2, expect: {granted: 1}}
- name: a bucket that becomes a rate starts full and stays paused
  steps:
  - {acquire: {pool: p, tenant: a, cost: 4, as: held}}
  - {pause: {pool: p, bucket: fleet}}
  - policy: {pools: [{name: p, buckets: [{name: fleet, scope: POOL, capacity: 6, refill: 1, period: 1h}]}]}
  - {release: {permit: held, actual_cost: 6}}
  - {state: {pool: p}, expect: {buckets: {fleet: 6}}}
  - {acquire: {pool: p, tenant: a}, expect: {reason: PROVIDER_PAUSED}}
- name: a new bucket counts what is left of a batch in its category
  policy: {pools: [{name: p, lanes: [{name: l, batch: {size: 4}}], categories: {sync: l}}]}
  steps:
  - {schedule: {pool: p, tenant: a, key: "j{n}", category: sync}, times: 4}
  - {next_due: {pool: p, max_items: 4, batch: true, as: c}}
  - {release: {permit: c.j4}}
  - policy:
      pools:
      - name: p
        lanes: [{name: l, batch: {size: 4}}]
        categories: {sync: l}
        buckets:
        - {name: rows, scope: POOL, capacity: 5, concurrent: true, categories: [sync]}
        - {name: links, scope: POOL, capacity: 1, concurrent: true, charge: PERMIT}
  - {state: {pool: p}, expect: {buckets: {rows: 2, links: 0}}}
  - {release: {permit: "c.j{n}"}, times: 2}
  - {state: {pool: p}, expect: {buckets: {rows: 4, links: 0}}}
  - {release: {permit: c.j3}}
  - {state: {pool: p}, expect: {buckets: {rows: 5, links: 1}}}
- name: a shadow grant holds nothing
  policy: {pools: [{name: p, enforcement: SHADOW, buckets: [{name: b, scope: POOL, capacity: 1, concurrent: true}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, as: "p{n}"}, times: 3, expect: {would_shed: 2}}
  - policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 1, concurrent: true}]}]}
  - {release: {permit: p2}}
  - {state: {pool: p}, expect: {buckets: {b: 0}}}
- name: a released key makes room in limits.keys
  policy: {pools: [{name: p, limits: {keys: 1}, buckets: [{name: b, scope: KEY, key: site, capacity: 1, concurrent: true}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, keys: {site: "s{n}"}, as: "p{n}"}, times: 2, expect: {granted: 1, reason: CARDINALITY}}
  - {release: {permit: p1}}
  - {acquire: {pool: p, tenant: a, keys: {site: s2}}, expect: {granted: 1}}
