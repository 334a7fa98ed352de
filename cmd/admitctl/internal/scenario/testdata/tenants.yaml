# An update changes only the settings it names.
policy:
  pools:
  - name: p
    buckets: [{name: own, scope: TENANT, capacity: 10, refill: 10, period: 1s}]
    tenants:
      overrides: [{id: trial, max_active: 1}, {id: banned, buckets: {own: {blocked: true}}}]
tests:
- name: a new cap does not unblock a tenant
  steps:
  - {update_tenant: {pool: p, tenant: banned, max_active: 2}}
  - {acquire: {pool: p, tenant: banned}, expect: {shed: 1, reason: BLOCKED}}
  - {update_tenant: {pool: p, tenant: banned, clear: [buckets.own]}}
  - {acquire: {pool: p, tenant: banned}, expect: {shed: 1, reason: BLOCKED}}

- name: a new weight keeps the cap from the policy's override
  steps:
  - {update_tenant: {pool: p, tenant: trial, weight: 5}}
  - {restore: {}}
  - {acquire: {pool: p, tenant: trial}, times: 2, expect: {granted: 1, shed: 1, reason: TENANT_CAP}}
