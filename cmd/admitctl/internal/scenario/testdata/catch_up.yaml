# A five-minute job after a night without workers.
policy: {pools: [{name: jobs, retry: {base: 10m, max: 10m}}]}
tests:
- name: LATEST runs once, for the newest tick
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 5m, catch_up: LATEST}}
  - {restore: {}}
  - {at: 8h2m, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 8h}}}
  - {release: {permit: c.k}}
  - {next_due: {pool: jobs}, expect: {keys: [], next_due_in: 3m}}
  - {state: {pool: jobs}, expect: {skipped: 96}}

- name: with LATEST, a retry stays with its tick
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 5m, catch_up: LATEST}}
  - {at: 8h, next_due: {pool: jobs, as: c}}
  - {release: {permit: c.k, outcome: FAILED}}
  - {at: 9h, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 8h}, attempts: {k: 2}}}
  - {release: {permit: c.k}}
  - {next_due: {pool: jobs}, expect: {due_at: {k: 9h}, attempts: {k: 1}}}

- name: by default the oldest 64 ticks run
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 5m}}
  - {at: 8h2m, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 0s}}}
  - repeat: 63
    steps:
    - {release: {permit: c.k}}
    - {next_due: {pool: jobs, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k}}
  - {next_due: {pool: jobs}, expect: {keys: []}}
