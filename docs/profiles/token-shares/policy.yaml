# Two pools with identical buckets. Only one lets sidecars lease tokens.
pools:
- name: direct
  buckets:
  - {name: rate, scope: POOL, capacity: 1000, refill: 500, period: 1s}
- name: shared
  buckets:
  - {name: rate, scope: POOL, capacity: 1000, refill: 500, period: 1s, share: {max: 400, ttl: 5s}}
