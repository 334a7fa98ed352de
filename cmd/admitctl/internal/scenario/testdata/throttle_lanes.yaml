# A 429 pauses a POOL bucket for its own lane and those below it.
policy:
  pools:
  - name: p
    permit_ttl: 1h
    buckets: [{name: provider, scope: POOL, capacity: 10, refill: 10, period: 10s}]
    lanes: [{name: high}, {name: middle}, {name: low}]
    categories: {code: high, receipt: middle, news: low}
tests:
- name: a higher lane goes on, with the refill, until it is refused itself
  steps:
  - {at: 0s, acquire: {pool: p, tenant: shop, category: receipt, cost: 10, as: R}}
  - {release: {permit: R, outcome: THROTTLED, retry_after: 60s}}
  - {restore: {}}
  - {acquire: {pool: p, tenant: bank, category: receipt}, expect: {reason: PROVIDER_PAUSED, retry_after: 60s}}
  - {acquire: {pool: p, tenant: bank, category: news}, expect: {reason: PROVIDER_PAUSED, retry_after: 60s}}
  - {acquire: {pool: p, tenant: bank, category: code}, expect: {reason: POOL_RATE, retry_after: 1s}}
  - {at: 10s, acquire: {pool: p, tenant: bank, category: code, as: C}, expect: {granted: 1}}
  - {release: {permit: C, outcome: THROTTLED, retry_after: 5s}}
  - {acquire: {pool: p, tenant: bank, category: code}, expect: {reason: PROVIDER_PAUSED, retry_after: 5s}}
  - {at: 15s, acquire: {pool: p, tenant: bank, category: code}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: shop, category: news}, expect: {reason: PROVIDER_PAUSED, retry_after: 45s}}
  - {resume: {pool: p, bucket: provider}}
  - {acquire: {pool: p, tenant: shop, category: news}, expect: {granted: 1}}

- name: a higher lane's success does not end a lower lane's backoff
  steps:
  - {at: 0s, acquire: {pool: p, tenant: shop, category: news, as: "N{n}"}, times: 4}
  - {release: {permit: N1, outcome: THROTTLED}}
  - {acquire: {pool: p, tenant: bank, category: code, as: C}, expect: {granted: 1}}
  - {release: {permit: C, outcome: DONE}}
  - {at: 1s, release: {permit: N2, outcome: THROTTLED}}
  - {acquire: {pool: p, tenant: shop, category: news}, expect: {reason: PROVIDER_PAUSED, retry_after: 2s}}
  - {release: {permit: N3, outcome: DONE}}
  - {at: 3s, release: {permit: N4, outcome: THROTTLED}}
  - {acquire: {pool: p, tenant: shop, category: news}, expect: {reason: PROVIDER_PAUSED, retry_after: 1s}}

- name: an observed level and an operator's pause apply to all lanes
  steps:
  - {at: 0s, acquire: {pool: p, tenant: shop, category: news, as: N1}}
  - {release: {permit: N1, outcome: THROTTLED, retry_after: 60s, observed: {provider: 0}}}
  - {acquire: {pool: p, tenant: bank, category: code}, expect: {reason: POOL_RATE, retry_after: 1s}}
  - {at: 10s, pause: {pool: p, bucket: provider}}
  - {acquire: {pool: p, tenant: bank, category: code}, expect: {reason: PROVIDER_PAUSED}}
