# A policy erases window and one_shot usage only if it is forced.
policy: {pools: [{name: p, buckets: [{name: b, scope: TENANT, capacity: 10, window: DAY}]}]}
tests:
- name: a spent budget stays spent until a policy is forced
  steps:
  - {acquire: {pool: p, tenant: a, cost: 10, rate_only: true}, expect: {granted: 1}}
  - {policy: {pools: [{name: q}]}, expect: {error: IN_USE}}
  - {policy: {pools: [{name: p, buckets: [{name: c, scope: TENANT, capacity: 10, window: DAY}]}]}, expect: {error: IN_USE}}
  - {acquire: {pool: p, tenant: a, rate_only: true}, expect: {shed: 1}}
  - {policy: {pools: [{name: p, buckets: [{name: c, scope: TENANT, capacity: 10, window: DAY}]}]}, force: true}
  - {acquire: {pool: p, tenant: a, cost: 10, rate_only: true}, expect: {granted: 1}}

- name: usage whose window has ended does not count
  steps:
  - {acquire: {pool: p, tenant: a, cost: 10, rate_only: true}, expect: {granted: 1}}
  - {at: 24h, policy: {pools: [{name: q}]}}
  - {acquire: {pool: q, tenant: a}, expect: {granted: 1}}

- name: blocking keeps the usage, and is no way to a shorter window
  steps:
  - {acquire: {pool: p, tenant: a, cost: 10, rate_only: true}, expect: {granted: 1}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: TENANT, blocked: true}]}]}}
  - {restore: {}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: TENANT, capacity: 10, window: HOUR}]}]}, expect: {error: IN_USE}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: TENANT, capacity: 11, window: MONTH}]}]}}
  - {acquire: {pool: p, tenant: a, rate_only: true}, times: 2, expect: {granted: 1, shed: 1}}
