# Permits that end although they are renewed, and the failure codes of attempts.
policy:
  pools:
  - {name: jobs, max_active: 2, permit_ttl: 30s, max_hold: 70s, retry: {max_attempts: 2, base: 1s, max: 1s}}
tests:
- name: max_hold ends a renewed claim, frees its lock and spends the attempt
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, lock_key: x}}
  - {next_due: {pool: jobs, worker_id: w1, as: c}, expect: {keys: [k]}}
  - {at: 25s, renew: {permit: c.k}, expect: {ok: true, at_max_hold: false}}
  - {at: 50s, renew: {permit: c.k}, expect: {ok: true, at_max_hold: true}}
  - {restore: {}}
  - {at: 69s, renew: {permit: c.k}, expect: {ok: true, loss_reason: none}}
  - {at: 70s, renew: {permit: c.k}, expect: {result: LEASE_LOST, loss_reason: MAX_HOLD}}
  - {release: {permit: c.k}, expect: {result: LEASE_LOST, loss_reason: MAX_HOLD}}
  - {at: 71s, next_due: {pool: jobs, worker_id: w2, max_hold: 5s}, expect: {attempts: {k: 2}}}
  - at: 76s
    state: {pool: jobs}
    expect: {active: 0, dead_letters: {k: EXPIRED}, failure_codes: {k: admit.max_hold}, workers: {k: w2}}

- name: the shortest max_hold applies
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, max_hold: 10s}}
  - {next_due: {pool: jobs, max_hold: 20s}, expect: {keys: [k]}}
  - {acquire: {pool: jobs, tenant: a, ttl: 1h, max_hold: 1h}, expect: {granted: 1}}
  - {at: 9s, state: {pool: jobs}, expect: {active: 2}}
  - {at: 10s, state: {pool: jobs}, expect: {active: 1}}
  - {at: 70s, state: {pool: jobs}, expect: {active: 0}}

- name: time without a leader does not count, nor does a later policy
  steps:
  - {acquire: {pool: jobs, tenant: a, max_hold: 10s, as: A}}
  - {policy: {pools: [{name: jobs, max_hold: 1s}]}}
  - {new_leader: {gap: 1m}}
  - {at: +9s, release: {permit: A}, expect: {result: RELEASED}}

- name: a revoked claim frees its lock at once and spends the attempt
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, lock_key: x, max_attempts: 1}}
  - {next_due: {pool: jobs, as: c}, expect: {keys: [k]}}
  - {acquire: {pool: jobs, tenant: a, lock_key: x, max_wait: 1m, as: A}, expect: {waiting: 1}}
  - {revoke: {pool: jobs, permit: c.k}, expect: {revoked: 1, grants: [A]}}
  - {renew: {permit: c.k}, expect: {result: LEASE_LOST, loss_reason: REVOKED}}
  - {revoke: {pool: jobs, permit: c.k}, expect: {revoked: 0}}
  - {state: {pool: jobs}, expect: {failure_codes: {k: admit.revoked}}}

- name: revoking a worker leaves the others
  steps:
  - {acquire: {pool: jobs, tenant: a, worker_id: "w{n}", as: "P{n}"}, times: 2}
  - {revoke: {pool: jobs, worker_id: w1}, expect: {revoked: 1}}
  - {release: {permit: P1}, expect: {loss_reason: REVOKED}}
  - {release: {permit: P2}, expect: {ok: true}}

- name: a redrive selects by the last attempt's failure code
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}"}, times: 2}
  - {next_due: {pool: jobs, max_items: 2, as: c}}
  - {release: {permit: c.k1, outcome: FAILED, failure_code: Timeout}}
  - {release: {permit: c.k2, outcome: DEAD, failure_code: Timeout}}
  - {at: 1s, next_due: {pool: jobs, as: c}, expect: {keys: [k1]}}
  - {release: {permit: c.k1, outcome: FAILED, failure_code: smtp.550}}
  - {restore: {}}
  - {state: {pool: jobs}, expect: {failure_codes: {k1: smtp.550, k2: Timeout}}}
  - {redrive: {pool: jobs, failure_code: Timeout}, expect: {redriven: 1}}
  - {next_due: {pool: jobs, max_items: 2}, expect: {keys: [k2]}}
