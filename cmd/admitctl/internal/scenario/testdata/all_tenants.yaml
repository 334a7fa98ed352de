# A KEY bucket with all_tenants has one bucket for each value, whoever uses it.
policy:
  pools:
  - name: crawl
    buckets:
    - {name: host, scope: KEY, key: host, all_tenants: true, capacity: 2, refill: 2, period: 1s}
tests:
- name: tenants share a value, and other values are free
  steps:
  - {acquire: {pool: crawl, tenant: a, keys: {host: x}}, times: 2, expect: {granted: 2}}
  - {acquire: {pool: crawl, tenant: b, keys: {host: x}}, expect: {reason: KEY_RATE}}
  - {acquire: {pool: crawl, tenant: b, keys: {host: y}}, expect: {granted: 1}}
- name: a 429 pauses the value for everybody, until it is resumed
  steps:
  - {acquire: {pool: crawl, tenant: a, keys: {host: x}, as: call}}
  - {release: {permit: call, outcome: THROTTLED, bucket: host, retry_after: 1m}}
  - {at: 10s, acquire: {pool: crawl, tenant: b, keys: {host: x}}, expect: {reason: PROVIDER_PAUSED}}
  - {resume: {pool: crawl, bucket: host, key: x}}
  - {at: 11s, acquire: {pool: crawl, tenant: b, keys: {host: x}}, expect: {granted: 1}}
