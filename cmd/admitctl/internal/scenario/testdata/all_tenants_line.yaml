# The order in the line for one value of an all_tenants bucket.
policy:
  pools:
  - name: p
    permit_ttl: 1h
    lanes: [{name: high}, {name: low}]
    categories: {urgent: high}
    buckets: [{name: host, scope: KEY, key: host, all_tenants: true, capacity: 1, refill: 1, period: 1s}]
tests:
- name: a higher lane goes first, and a flood delays another tenant by one token
  steps:
  - {schedule: {pool: p, tenant: flood, key: "f{n}", keys: {host: h}}, times: 100}
  - {next_due: {pool: p, max_items: 10}, expect: {keys: [f1]}}
  - {schedule: {pool: p, tenant: quiet, key: q, keys: {host: h}}}
  - {schedule: {pool: p, tenant: other, key: u, category: urgent, keys: {host: h}}}
  - {next_due: {pool: p, max_items: 10}, expect: {keys: []}}
  - {restore: {}}
  - {at: 1s, next_due: {pool: p, max_items: 10}, expect: {keys: [u]}}
  - {at: 2s, next_due: {pool: p, max_items: 10}, expect: {keys: [f2]}}
  - {at: 3s, next_due: {pool: p, max_items: 10}, expect: {keys: [q]}}
