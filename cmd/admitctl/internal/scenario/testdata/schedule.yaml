# Request IDs, dedupe and rerun on schedule.
tests:
- name: a retry does not repeat a finished job for ten minutes
  policy: {pools: [{name: p}]}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, key: k, request_id: r}}
  - {next_due: {pool: p, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k}, expect: {ok: true}}
  - {at: 599s, schedule: {pool: p, tenant: a, key: k, request_id: r}}
  - {schedule: {pool: p, tenant: a, key: other, request_id: r}, expect: {error: REQUEST_MISMATCH}}
  - {state: {pool: p}, expect: {due: 0}}
  - {at: 600s, schedule: {pool: p, tenant: a, key: k, request_id: r}}
  - {next_due: {pool: p}, expect: {keys: [k]}}

- name: a bulk load beyond limits.request_ids is accepted and does not starve workers
  policy: {pools: [{name: p, limits: {request_ids: 2}}]}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, key: "k{n}", request_id: "r{n}"}, times: 50}
  - {state: {pool: p}, expect: {due: 50}}
  - {acquire: {pool: p, tenant: a, request_id: r50}, expect: {granted: 1}}
  - {next_due: {pool: p, request_id: r50}, expect: {keys: [k1]}}

- name: dedupe sheds new keys when full, and leaves acquire alone
  policy: {pools: [{name: p, done_retention: 1h, limits: {dedupe_keys: 1}}]}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, key: k, dedupe: true}}
  - {schedule: {pool: p, tenant: a, key: other, dedupe: true}, expect: {error: CARDINALITY}}
  - {next_due: {pool: p, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k}, expect: {ok: true}}
  - {schedule: {pool: p, tenant: a, key: k, dedupe: true}}
  - {schedule: {pool: p, tenant: a, key: other, dedupe: true}, expect: {error: CARDINALITY}}
  - {state: {pool: p}, expect: {due: 0}}
  - {acquire: {pool: p, tenant: a, dedupe_key: k}, expect: {granted: 1}}
  - {at: 1h, schedule: {pool: p, tenant: a, key: other, dedupe: true}}
  - {next_due: {pool: p}, expect: {keys: [other]}}

- name: a rerun waits out the provider's retry_after
  policy: {pools: [{name: p}]}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, key: k}}
  - {next_due: {pool: p, as: c}, expect: {keys: [k]}}
  - {schedule: {pool: p, tenant: a, key: k}}
  - {release: {permit: c.k, outcome: THROTTLED, retry_after: 10s}, expect: {ok: true}}
  - {at: 9s, state: {pool: p}, expect: {due: 0}}
  - {at: 12500ms, next_due: {pool: p}, expect: {keys: [k]}}

- name: a rerun's delay counts from the call, and unschedule drops a pending rerun
  policy: {pools: [{name: p}]}
  steps:
  - {at: 0s, schedule: {pool: p, tenant: a, key: k}}
  - {next_due: {pool: p, as: c}, expect: {keys: [k]}}
  - {schedule: {pool: p, tenant: a, key: k, rerun: true, due_in: 10s}, times: 3}
  - {at: 5s, release: {permit: c.k}, expect: {ok: true}}
  - {state: {pool: p}, expect: {due: 0}}
  - {at: 10s, next_due: {pool: p, max_items: 5}, expect: {keys: [k]}}
  - {schedule: {pool: p, tenant: a, key: k, rerun: true}}
  - {unschedule: {pool: p, tenant: a, key: k}}
  - {at: 1h, state: {pool: p}, expect: {active: 0, due: 0}}

- name: a call during a run adds one run, unless it opts out
  policy: {pools: [{name: p}]}
  steps:
  - {schedule: {pool: p, tenant: a, key: "k{n}"}, times: 2}
  - {next_due: {pool: p, max_items: 2, as: c}, expect: {keys: [k1, k2]}}
  - {schedule: {pool: p, tenant: a, key: k1}}
  - {schedule: {pool: p, tenant: a, key: k2, rerun: false}}
  - {release: {permit: c.k1}}
  - {release: {permit: c.k2}}
  - {next_due: {pool: p, max_items: 2}, expect: {keys: [k1]}}
