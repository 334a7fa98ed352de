# What admit decides by while it is measured. `wide` has room for all, so that what
# is measured is granted, and buckets that time does not fill up again meanwhile, as
# those in use; `narrow` for next to none, `full` for one; `due` is for due
# work, and the `spread` ones for that of so many tenants; `rows` is for tenants with rows,
# and `lent` for tokens that sidecars and clients may hold, `scarce` for too few of them;
# `edge` is what Envoy asks about.
pools:
- name: wide
  max_active: 1000000
  buckets:
  - {name: provider, scope: POOL, capacity: 1000000000, refill: 1000, period: 1s, charge: PERMIT}
  - {name: fair-use, scope: TENANT, capacity: 100000000, refill: 10, period: 1s}
  lanes:
  - {name: high}
  - {name: low}
  tenants:
    defaults: {weight: 1, max_active: 100000}
- name: narrow
  max_active: 8
  buckets:
  - {name: provider, scope: POOL, capacity: 50, refill: 50, period: 1s, charge: PERMIT}
  lanes:
  - {name: high}
  - {name: low}
  tenants:
    defaults: {weight: 1, max_active: 4}
- name: full
  max_active: 1
  permit_ttl: 1h
  limits: {waiting: 20000, waiting_per_tenant: 2000}
- name: due
  permit_ttl: 1h
  lanes:
  - {name: high}
  - {name: low}
  tenants:
    defaults: {weight: 1, max_active: 1000000}
  limits: {entries: 20000000}
- {name: spread-10, permit_ttl: 1h}
- {name: spread-100, permit_ttl: 1h}
- {name: spread-1000, permit_ttl: 1h}
- {name: spread-10000, permit_ttl: 1h}
- {name: spread-100000, permit_ttl: 1h, limits: {tenants: 200000}}
- {name: rows, limits: {tenant_rows: 200000}}
- name: lent
  buckets:
  - {name: provider, scope: POOL, capacity: 1000000000, refill: 1000000, period: 1s, share: {max: 500000000}}
  - {name: fair-use, scope: TENANT, capacity: 100000000, refill: 10, period: 1s, share: {max: 50000000}}
- name: scarce
  buckets:
  - {name: provider, scope: POOL, capacity: 1000, refill: 2000, period: 1s, share: {max: 500}}
- name: edge
  buckets:
  - {name: site, scope: POOL, capacity: 1000000000, refill: 1000, period: 1s}
  - {name: address, scope: TENANT, capacity: 1000000000, refill: 1000, period: 1s}
  - {name: second, scope: TENANT, capacity: 100, refill: 100, period: 1s}
  - {name: hour, scope: TENANT, capacity: 500, refill: 500, period: 1h}
  - {name: leased-site, scope: POOL, capacity: 1000000000, refill: 1000, period: 1s, share: {max: 500000000}}
  - {name: leased-address, scope: TENANT, capacity: 1000000000, refill: 1000, period: 1s, share: {max: 500000000}}
  envoy:
    rules:
    - {name: site, match: {generic_key: site}, buckets: [site]}
    - {name: address, match: {remote_address: "*"}, buckets: [address]}
    - {name: second, match: {second: "*"}, buckets: [second]}
    - {name: hour, match: {hour: "*"}, buckets: [hour]}
    - {name: leased-site, match: {generic_key: leased}, buckets: [leased-site]}
    - {name: leased-address, match: {leased_address: "*"}, buckets: [leased-address]}
