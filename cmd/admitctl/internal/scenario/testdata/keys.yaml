# KEY buckets: one bucket per tenant and value, of 2 tokens that refill at one in 10 s.
policy:
  pools:
  - name: api
    permit_ttl: 10m
    limits: {keys: 3}
    buckets:
    - {name: all, scope: POOL, capacity: 100, refill: 100, period: 100s}
    - {name: per-user, scope: KEY, key: user, capacity: 2, refill: 1, period: 10s}
tests:
- name: each tenant and value has its own bucket
  steps:
  - acquire: {pool: api, tenant: a, keys: {user: u1}}
    times: 3
    expect: {granted: 2, reason: KEY_RATE, blocking: [per-user], retry_after: 10s}
  - {acquire: {pool: api, tenant: a, keys: {user: u2}}, times: 3, expect: {granted: 2}}
  - {acquire: {pool: api, tenant: b, keys: {user: u1}}, times: 3, expect: {granted: 2}}
  - {state: {pool: api}, expect: {buckets: {all: 94}}}
  - {restore: {}}
  - {at: 9999ms, acquire: {pool: api, tenant: a, keys: {user: u1}}, expect: {shed: 1}}
  - {at: 10s, acquire: {pool: api, tenant: a, keys: {user: u1}}, times: 2, expect: {granted: 1}}

- name: a request without the key is not charged, unless it also has an unknown key
  steps:
  - {acquire: {pool: api, tenant: a, cost: 5}, times: 3, expect: {granted: 3}}
  - {acquire: {pool: api, tenant: a, keys: {address: 10.0.0.1}}, expect: {error: INVALID_FIELD}}
  - {acquire: {pool: api, tenant: a, cost: 5, keys: {user: u1}}, expect: {reason: NEVER_GRANTABLE}}

- name: a value is any text
  steps:
  - {acquire: {pool: api, tenant: a, keys: {user: "Zoë, 李=3:x\n\0"}}, times: 3, expect: {granted: 2}}
  - {acquire: {pool: api, tenant: a, keys: {user: "Zoë"}}, times: 3, expect: {granted: 2}}
  - {restore: {}}
  - {acquire: {pool: api, tenant: a, keys: {user: "Zoë, 李=3:x\n\0"}}, expect: {reason: KEY_RATE}}

- name: tenant and value do not run together
  steps:
  - {acquire: {pool: api, tenant: a, cost: 2, keys: {user: bc}}, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: ab, cost: 2, keys: {user: c}}, expect: {granted: 1}}

- name: a refusal by another bucket leaves the key's tokens
  steps:
  - {acquire: {pool: api, tenant: a, cost: 100}, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: a, keys: {user: u1}}, times: 5, expect: {shed: 5, reason: POOL_RATE}}
  - {at: 2s, acquire: {pool: api, tenant: a, cost: 2, keys: {user: u1}}, expect: {granted: 1}}

- name: limits.keys bounds the values whose buckets are not full
  steps:
  - {acquire: {pool: api, tenant: a, rate_only: true, keys: {user: "u{n}"}}, times: 4, expect: {granted: 3, reason: CARDINALITY, blocking: [limits.keys]}}
  - {acquire: {pool: api, tenant: a, rate_only: true, keys: {user: u1}}, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: a}, expect: {granted: 1}}
  # u2 and u3 are full again and take no room. u1 still does.
  - {at: 10s, acquire: {pool: api, tenant: a, rate_only: true, keys: {user: "v{n}"}}, times: 3, expect: {granted: 2, reason: CARDINALITY}}

- name: a waiter that lacks key tokens holds up nobody
  steps:
  - {acquire: {pool: api, tenant: a, keys: {user: u1}, max_wait: 1m, as: "W{n}"}, times: 3, expect: {granted: 2, waiting: 1}}
  - {acquire: {pool: api, tenant: a, keys: {user: u2}, max_wait: 1m}, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: a}, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: b}, expect: {granted: 1}}
  - {restore: {}}
  - {at: 9999ms, tick: {}, expect: {grants: []}}
  - {at: 10s, tick: {}, expect: {grants: [W3]}}
  - {acquire: {pool: api, tenant: a, keys: {user: u1}, max_wait: 2s, as: late}}
  - {at: 12s, state: {pool: api}, expect: {waiting: 0, grants: []}}

- name: a release settles the key's bucket
  steps:
  - {acquire: {pool: api, tenant: a, cost: 2, keys: {user: u1}, as: P}, expect: {granted: 1}}
  - {release: {permit: P, actual_cost: 1}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: a, keys: {user: u1}}, times: 2, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: a, keys: {user: u2}, as: Q}, expect: {granted: 1}}
  - {release: {permit: Q, actual_cost: 2}, expect: {ok: true}}
  - {acquire: {pool: api, tenant: a, keys: {user: u2}}, expect: {reason: KEY_RATE, retry_after: 10s}}

- name: a replayed request is charged once
  steps:
  - {acquire: {pool: api, tenant: a, keys: {user: u1}, request_id: r}, times: 3, expect: {granted: 3, replayed: 2}}
  - {acquire: {pool: api, tenant: a, keys: {user: u1}}, times: 2, expect: {granted: 1}}

- name: two keys are charged together or not at all
  policy:
    pools:
    - name: api
      buckets:
      - {name: per-user, scope: KEY, key: user, capacity: 2, refill: 1, period: 10s}
      - {name: per-address, scope: KEY, key: address, capacity: 3, refill: 1, period: 10s}
  steps:
  - {acquire: {pool: api, tenant: a, keys: {user: u1, address: x}}, times: 3, expect: {granted: 2, blocking: [per-user]}}
  - {acquire: {pool: api, tenant: a, keys: {user: u2, address: x}}, times: 2, expect: {granted: 1, blocking: [per-address]}}
  - {acquire: {pool: api, tenant: a, keys: {user: u2, address: y}}, times: 2, expect: {granted: 1, blocking: [per-user]}}

- name: a key is not a tenant, so many values earn no more turns
  policy:
    pools:
    - name: api
      max_active: 1
      limits: {tenants: 3}
      buckets: [{name: per-user, scope: KEY, key: user, capacity: 10, refill: 1, period: 10s}]
  steps:
  - {acquire: {pool: api, tenant: c, as: P}, expect: {granted: 1}}
  - {acquire: {pool: api, tenant: a, keys: {user: "u{n}"}, max_wait: 1m, as: "A{n}"}, times: 10, expect: {waiting: 10}}
  - {acquire: {pool: api, tenant: b, keys: {user: u}, max_wait: 1m, as: "B{n}"}, times: 2, expect: {waiting: 2}}
  - {release: {permit: P}, expect: {grants: [A1]}}
  - {release: {permit: A1}, expect: {grants: [B1]}}
  - {release: {permit: B1}, expect: {grants: [A2]}}
  - {release: {permit: A2}, expect: {grants: [B2]}}
