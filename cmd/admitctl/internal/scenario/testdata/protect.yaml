# fairness.protect: callers that do not wait. The buckets refill one token a second.
policy:
  pools:
  - {name: open, buckets: [{name: b, scope: POOL, capacity: 100, refill: 1, period: 1s}]}
  - {name: api, fairness: {protect: true}, buckets: [{name: b, scope: POOL, capacity: 100, refill: 1, period: 1s}]}
  - {name: daily, fairness: {protect: true}, max_active: 1000, buckets: [{name: b, scope: POOL, capacity: 100, window: DAY}]}
  - {name: slots, fairness: {protect: true}, max_active: 80}
  - name: lanes
    fairness: {protect: true}
    max_active: 80
    lanes: [{name: codes}, {name: news, leave_slots: 16}]
    categories: {code: codes, news: news}
  - {name: shared, fairness: {protect: true}, max_active: 80, lanes: [{name: codes}, {name: news}], categories: {code: codes, news: news}}
  - {name: classes, fairness: {protect: true}, max_active: 80, tenants: {overrides: [{id: paying, preferred_active: 16}]}}
tests:
- name: without it the first caller takes everything
  steps:
  - {acquire: {pool: open, tenant: heavy}, times: 200, expect: {granted: 100}}
  - {acquire: {pool: open, tenant: quiet}, expect: {reason: POOL_RATE}}

- name: a heavy tenant leaves half of the bucket to others
  steps:
  - {acquire: {pool: api, tenant: heavy}, times: 200, expect: {granted: 50, reason: FAIR_SHARE, blocking: [b], retry_after: 1s}}
  - {restore: {}}
  - {acquire: {pool: api, tenant: heavy}, expect: {reason: FAIR_SHARE}}
  - {acquire: {pool: api, tenant: quiet}, times: 10, expect: {granted: 10}}

- name: retry_after is true
  steps:
  - {acquire: {pool: api, tenant: heavy}, times: 50, expect: {granted: 50}}
  - {acquire: {pool: api, tenant: quiet}, times: 5, expect: {granted: 5}}
  - {acquire: {pool: api, tenant: heavy}, expect: {reason: FAIR_SHARE, retry_after: 6s}}
  - {at: 5999ms, acquire: {pool: api, tenant: heavy}, expect: {shed: 1}}
  - {at: 6s, acquire: {pool: api, tenant: heavy}, expect: {granted: 1}}

- name: a heavy tenant alone gets the whole refill, however often it is refused
  steps:
  - {acquire: {pool: api, tenant: heavy, rate_only: true}, times: 50, expect: {granted: 50}}
  - {at: 100ms, acquire: {pool: api, tenant: heavy, rate_only: true}, times: 3000, every: 100ms, expect: {granted: 300}}

- name: a request for more than the unreserved half is granted from a full bucket
  steps:
  - {acquire: {pool: api, tenant: heavy, cost: 90}, expect: {granted: 1}}
  - {at: 90s, acquire: {pool: api, tenant: heavy, cost: 90}, expect: {granted: 1}}
  - {at: 180s, acquire: {pool: api, tenant: heavy, cost: 100}, expect: {granted: 1}}

- name: a heavy tenant that waits does not hold up a quiet one that does not
  steps:
  - {acquire: {pool: api, tenant: heavy, max_wait: 1m, as: "H{n}"}, times: 60, expect: {granted: 50, waiting: 10}}
  - {acquire: {pool: api, tenant: quiet}, expect: {granted: 1}}
  - {at: 2s, tick: {}, expect: {grants: [H51]}}

- name: due entries leave the reserve too
  steps:
  - {schedule: {pool: api, tenant: heavy, key: "k{n}"}, times: 200}
  - {next_due: {pool: api, max_items: 200}, expect: {claims: {heavy: 50}, held: {heavy: {reason: FAIR_SHARE}}}}
  - {acquire: {pool: api, tenant: quiet}, times: 10, expect: {granted: 10}}

- name: a window has no reserve
  steps:
  - {acquire: {pool: daily, tenant: heavy}, times: 200, expect: {granted: 100, reason: POOL_RATE}}

- name: a lone tenant leaves a sixteenth of the slots to others
  steps:
  - {acquire: {pool: slots, tenant: heavy}, times: 200, expect: {granted: 75, reason: FAIR_SHARE}}
  - {acquire: {pool: slots, tenant: quiet}, times: 5, expect: {granted: 5}}

- name: the holders of a lower lane do not count against the slots of a higher one
  steps:
  - {acquire: {pool: lanes, tenant: "shop{n}", category: news, max_wait: 1s}, times: 64, expect: {granted: 64}}
  - {restore: {}}
  - {acquire: {pool: lanes, tenant: bank, category: code}, times: 16, expect: {granted: 15, reason: FAIR_SHARE}}
  - {acquire: {pool: lanes, tenant: quiet, category: code}, expect: {granted: 1}}

- name: nor do borrowers against an entitled tenant
  steps:
  - {acquire: {pool: classes, tenant: "shop{n}", max_wait: 1s}, times: 64, expect: {granted: 64}}
  - {acquire: {pool: classes, tenant: paying}, times: 16, expect: {granted: 15, reason: FAIR_SHARE}}

- name: a lane with leave_slots keeps its reserve within the slots that it may use
  steps:
  - {acquire: {pool: lanes, tenant: heavy, category: news}, times: 80, expect: {granted: 60, reason: FAIR_SHARE}}
  - {acquire: {pool: lanes, tenant: quiet, category: news}, times: 4, expect: {granted: 4}}

- name: the slots that a heavy tenant leaves are for its own lane
  steps:
  - {acquire: {pool: shared, tenant: bank, category: code}, times: 80, expect: {granted: 75}}
  - {acquire: {pool: shared, tenant: shop, category: news}, expect: {reason: FAIR_SHARE}}
  - {acquire: {pool: shared, tenant: quiet, category: code}, times: 5, expect: {granted: 5}}

- name: a tenant that waits can use every slot
  steps:
  - {acquire: {pool: slots, tenant: heavy, max_wait: 1m}, times: 81, expect: {granted: 80, waiting: 1}}

- name: a tenant that understated waits until the others have caught up
  steps:
  - {acquire: {pool: api, tenant: honest}, times: 50, expect: {granted: 50}}
  - {acquire: {pool: api, tenant: liar, as: L}, expect: {granted: 1}}
  - {release: {permit: L, actual_cost: 60}, expect: {ok: true}}
  # The level is -10 now. The liar is about 10 ahead, so it must leave that much more.
  - {at: 61s, acquire: {pool: api, tenant: liar}, expect: {reason: FAIR_SHARE}}
  - {acquire: {pool: api, tenant: honest}, expect: {granted: 1}}

- name: remaining is what the tenant can still take
  steps:
  - {acquire: {pool: api, tenant: a, cost: 20, report_limits: true}, expect: {limits: {b: {remaining: 30}}}}
  - {acquire: {pool: api, tenant: a}, times: 40, expect: {granted: 30}}

- name: the reserve never holds a higher lane back for a lower one
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      fairness: {protect: true}
      buckets: [{name: rate, scope: POOL, capacity: 40, refill: 4, period: 1s}]
      lanes: [{name: high}, {name: low}]
      categories: {high: high}
  steps:
  - {schedule: {pool: p, tenant: urgent, category: high, key: "k{n}"}, times: 500}
  - {schedule: {pool: p, tenant: "bulk{n}", key: k}, times: 200}
  - {next_due: {pool: p, max_items: 100}, times: 50, every: 1s, expect: {claims: {urgent: {between: [212, 216]}}}}

- name: the end of a heavier tenant's permit can raise the reserve of slots before retry_after
  policy:
    pools:
    - name: p
      max_active: 4
      permit_ttl: 1h
      fairness: {protect: true}
      buckets: [{name: rate, scope: TENANT, capacity: 2, refill: 1, period: 1s}]
  steps:
  - {acquire: {pool: p, tenant: heavy, ttl: 1s, max_wait: 1s}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: heavy, max_wait: 1s}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: light, cost: 2}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: light}, expect: {reason: TENANT_RATE, retry_after: 1s}}
  - {at: 1s, acquire: {pool: p, tenant: light}, expect: {reason: FAIR_SHARE}}
  - {acquire: {pool: p, tenant: light, max_wait: 1s}, expect: {granted: 1}}
