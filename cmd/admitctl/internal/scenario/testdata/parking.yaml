# Work that needs more than a window or one_shot bucket has left holds up nobody, and keeps its place.
policy:
  pools:
  - name: p
    permit_ttl: 2h
    buckets: [{name: hourly, scope: POOL, capacity: 100, window: HOUR}]

tests:
- name: smaller entries pass one that does not fit, which goes first in the next window
  steps: &passing
  - {acquire: {pool: p, tenant: a, cost: 45, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, key: large, cost: 56}}
  - {schedule: {pool: p, tenant: a, key: exact, cost: 55}}
  - {schedule: {pool: p, tenant: a, key: last, cost: 40}}
  - {next_due: {pool: p, max_items: 10}, expect: {keys: [exact]}}
  - {restore: {}}
  - {state: {pool: p}, expect: {due: 2}}
  - {at: 1h, next_due: {pool: p, max_items: 10}, expect: {keys: [large, last]}}

- name: also in a tenant's own window
  policy: {pools: [{name: p, permit_ttl: 2h, buckets: [{name: hourly, scope: TENANT, capacity: 100, window: HOUR}]}]}
  steps: *passing

- name: a refund wakes a parked entry
  steps: &refund
  - {acquire: {pool: p, tenant: a, cost: 60, as: first}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, key: large, cost: 70}}
  - {next_due: {pool: p}, expect: {keys: []}}
  - {at: 1m, release: {permit: first, actual_cost: 30}}
  - {next_due: {pool: p}, expect: {keys: [large]}}

- name: also on a one_shot bucket
  policy: {pools: [{name: p, permit_ttl: 2h, buckets: [{name: credit, scope: TENANT, capacity: 100, one_shot: true}]}]}
  steps: *refund

- name: a higher capacity wakes it too
  steps:
  - {acquire: {pool: p, tenant: a, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, key: large, cost: 70}}
  - {next_due: {pool: p}, expect: {keys: [], held: {a: {reason: POOL_RATE, retry_after: 1h}}}}
  - {policy: {pools: [{name: p, buckets: [{name: hourly, scope: POOL, capacity: 130, window: HOUR}]}]}}
  - {next_due: {pool: p}, expect: {keys: [large]}}

- name: a wait that ends before the window does is refused at once
  steps:
  - {acquire: {pool: p, tenant: a, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {at: 58m, acquire: {pool: p, tenant: a, cost: 70, max_wait: 1m}, expect: {shed: 1, reason: POOL_RATE, retry_after: 2m}}

- name: one that outlasts the window is parked until then
  steps:
  - {acquire: {pool: p, tenant: a, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {at: 59m30s, acquire: {pool: p, tenant: a, cost: 70, max_wait: 1m, as: large}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: a, cost: 10, rate_only: true}, expect: {granted: 1}}
  - {at: 1h, tick: {}, expect: {grants: [large]}}

- name: a waiter is refused once other grants leave too little for it
  policy: {pools: [{name: p, max_active: 1, buckets: [{name: hourly, scope: POOL, capacity: 100, window: HOUR}]}]}
  steps:
  - {acquire: {pool: p, tenant: a}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, cost: 70, max_wait: 1m, as: large}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, cost: 30, rate_only: true}, expect: {granted: 1, expired: []}} # a may still refund its token
  - {acquire: {pool: p, tenant: c, rate_only: true}, expect: {granted: 1, expired: [large]}}

- name: a charge of 0 does not consult a bucket that is in debt
  policy: {pools: [{name: p, buckets: [{name: images, scope: TENANT, capacity: 5, window: HOUR, meter: images}]}]}
  steps:
  - {acquire: {pool: p, tenant: a, costs: {images: 5}, as: first}, expect: {granted: 1}}
  - {release: {permit: first, actual_costs: {images: 8}}}
  - {acquire: {pool: p, tenant: a, costs: {images: 0}}, expect: {granted: 1}}

- name: backlog that waits for the next window makes no lane yield, until it can run
  policy:
    pools:
    - name: p
      lanes: [{name: high}, {name: low, yield: {above_age: 1m, resume_age: 1s}}]
      categories: {high: high}
      buckets: [{name: hourly, scope: POOL, capacity: 100, window: HOUR, categories: [high]}]
  steps:
  - {acquire: {pool: p, tenant: a, category: high, cost: 60, rate_only: true}, expect: {granted: 1}}
  - {schedule: {pool: p, tenant: a, category: high, key: large, cost: 70}}
  - {at: 30m, acquire: {pool: p, tenant: b}, expect: {granted: 1}}
  - {at: 1h, acquire: {pool: p, tenant: b}, expect: {reason: LANE_YIELD}}
