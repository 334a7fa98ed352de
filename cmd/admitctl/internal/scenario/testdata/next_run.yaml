# A release names its job's next run, a recurring job is not lost by accident, and finished work is remembered.
policy:
  pools:
  - name: jobs
    retry: {base: 10s, max: 10s}
    buckets: [{name: api, scope: POOL, capacity: 100, refill: 100, period: 1s}]
  - {name: defaults}

tests:
- name: a snooze spends no attempt, forgives none, and pauses no other job
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, max_attempts: 2}}
  - {next_due: {pool: jobs, as: c}}
  - {release: {permit: c.k, outcome: FAILED}}
  - {at: 10s, next_due: {pool: jobs, as: c}}
  - {release: {permit: c.k, outcome: SNOOZED, next_run_in: 5m}}
  - {acquire: {pool: jobs, tenant: b}, expect: {granted: 1}}
  - {restore: {}}
  - {next_due: {pool: jobs}, expect: {keys: [], next_due_in: 5m}}
  - {at: 5m10s, next_due: {pool: jobs, as: c}, expect: {attempts: {k: 2}, due_at: {k: 0s}}}
  - {release: {permit: c.k, outcome: FAILED}}
  - {state: {pool: jobs}, expect: {dead: 1}}

- name: a snooze keeps the grid, and DONE with a next run restarts it
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 1h}}
  - {next_due: {pool: jobs, as: c}}
  - {release: {permit: c.k, outcome: SNOOZED, next_run_in: 20m}}
  - {at: 20m, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 0s}}}
  - {release: {permit: c.k}}
  - {at: 1h, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 1h}}}
  - {release: {permit: c.k, next_run_at: 2030-01-01T03:30:00Z}}
  - {at: 3h29m, next_due: {pool: jobs}, expect: {keys: []}}
  - {at: 3h30m, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 3h30m}}}
  - {release: {permit: c.k}}
  - {next_due: {pool: jobs}, expect: {next_due_in: 1h}}

- name: a sleeping job is not older than the work that came due meanwhile
  steps:
  - {schedule: {pool: jobs, tenant: a, key: sleeper}}
  - {next_due: {pool: jobs, as: c}}
  - {release: {permit: c.sleeper, outcome: SNOOZED, next_run_in: 10m}}
  - {at: 5m, schedule: {pool: jobs, tenant: a, key: other}}
  - {at: 11m, next_due: {pool: jobs, max_items: 1}, expect: {keys: [other]}}

- name: a cancel wins
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}"}, times: 2}
  - {next_due: {pool: jobs, max_items: 2, as: c}}
  - {unschedule: {pool: jobs, tenant: a, key: "k{n}"}, times: 2}
  - {release: {permit: c.k1, outcome: SNOOZED, next_run_in: 1s}}
  - {release: {permit: c.k2, next_run_in: 1s}}
  - {at: 1m, next_due: {pool: jobs, max_items: 2}, expect: {keys: []}}

- name: a snooze keeps the deadline, and a next run gets its own
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", deadline_in: 5m}, times: 2}
  - {next_due: {pool: jobs, max_items: 2, as: c}}
  - {release: {permit: c.k1, outcome: SNOOZED, next_run_in: 6m}}
  - {release: {permit: c.k2, next_run_in: 6m}}
  - {at: 6m, next_due: {pool: jobs, max_items: 2}, expect: {keys: [k2]}}
  - {state: {pool: jobs}, expect: {dead_letters: {k1: DEADLINE_EXCEEDED}}}

- name: a Schedule or a RunNow during the run wins
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}"}, times: 4}
  - {next_due: {pool: jobs, max_items: 4, as: c}}
  - {schedule: {pool: jobs, tenant: a, key: "k{n}"}, times: 2}
  - {run_now: {pool: jobs, tenant: a, key: k3}}
  - {run_now: {pool: jobs, tenant: a, key: k4}}
  - {restore: {}}
  - {release: {permit: c.k1, outcome: SNOOZED, next_run_in: 1h}}
  - {release: {permit: c.k2, next_run_in: 1h}}
  - {release: {permit: c.k3, outcome: SNOOZED, next_run_in: 1h}}
  - {release: {permit: c.k4, next_run_in: 1h}}
  - {next_due: {pool: jobs, max_items: 4}, expect: {claims: {a: 4}}}

- name: an equal Schedule wakes a sleeping job, unless it asks for no rerun
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k}}
  - {next_due: {pool: jobs, as: c}}
  - {release: {permit: c.k, outcome: SNOOZED, next_run_in: 1h}}
  - {schedule: {pool: jobs, tenant: a, key: k, rerun: false}}
  - {next_due: {pool: jobs}, expect: {keys: []}}
  - {schedule: {pool: jobs, tenant: a, key: k}}
  - {next_due: {pool: jobs}, expect: {keys: [k]}}

- name: in an order, a snooze keeps its place and a new run goes last
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", lock_key: l, ordered: true}, times: 2}
  - {next_due: {pool: jobs, as: c}}
  - {release: {permit: c.k1, outcome: SNOOZED, next_run_in: 1m}}
  - {next_due: {pool: jobs}, expect: {keys: []}}
  - {at: 1m, next_due: {pool: jobs, as: c}, expect: {keys: [k1]}}
  - {release: {permit: c.k1, next_run_in: 0s}}
  - {next_due: {pool: jobs, as: c}, expect: {keys: [k2]}}
  - {release: {permit: c.k2}}
  - {next_due: {pool: jobs}, expect: {keys: [k1]}}

- name: after a wrong clock a delay counts from the correction, and a time stays
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}"}, times: 2}
  - {set_clock: {to: 2030-01-02T00:00:00Z}}
  - {next_due: {pool: jobs, max_items: 2, as: c}}
  - {release: {permit: c.k1, outcome: SNOOZED, next_run_in: 5m}}
  - {release: {permit: c.k2, next_run_at: 2030-01-02T01:00:00Z}}
  - {set_clock: {to: 2030-01-01T00:00:00Z}}
  - {at: 5m, next_due: {pool: jobs, max_items: 2, as: c}, expect: {keys: [k1]}}
  - {release: {permit: c.k1}}
  - {next_due: {pool: jobs}, expect: {next_due_in: 24h55m}}

- name: an occurrence that has had five attempts gives way to the next one
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 15s, catch_up: LATEST}}
  - repeat: 5
    steps:
    - {at: +10s, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 0s}}}
    - {release: {permit: c.k, outcome: FAILED}}
  - {state: {pool: jobs}, expect: {dead: 1}}
  - {next_due: {pool: jobs}, expect: {due_at: {k: 45s}, attempts: {k: 1}}}

- name: stated attempts hold although the next occurrence is due
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 15s, catch_up: LATEST, max_attempts: 7}}
  - repeat: 7
    steps:
    - {at: +10s, next_due: {pool: jobs, as: c}, expect: {due_at: {k: 0s}}}
    - {release: {permit: c.k, outcome: FAILED}}
  - {state: {pool: jobs}, expect: {dead: 1}}

- name: a one-time job can take a recurring job's key only after a cancel
  steps:
  - {schedule: {pool: defaults, tenant: a, key: k, every: 1h}}
  - {schedule: {pool: defaults, tenant: a, key: k}, expect: {error: INVALID_FIELD}}
  - {unschedule: {pool: defaults, tenant: a, key: k}}
  - {schedule: {pool: defaults, tenant: a, key: k}}

- name: a cancelled job that finishes is not sent again, but one that stops is
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", dedupe: true}, times: 3}
  - {next_due: {pool: jobs, max_items: 3, as: c}}
  - {unschedule: {pool: jobs, tenant: a, key: "k{n}"}, times: 3}
  - {restore: {}}
  - {release: {permit: c.k1}}
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", dedupe: true}, times: 3}
  - {release: {permit: c.k2}}
  - {release: {permit: c.k3, outcome: FAILED}}
  - {next_due: {pool: jobs, max_items: 3}, expect: {keys: [k3]}}

- name: a job with dedupe that names its next run has not finished
  steps:
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", dedupe: true}, times: 2}
  - {next_due: {pool: jobs, max_items: 2, as: c}}
  - {release: {permit: c.k1, next_run_in: 10h}}
  - {unschedule: {pool: jobs, tenant: a, key: k2}}
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", dedupe: true, due_in: 1h}, times: 2}
  - {release: {permit: c.k2, next_run_in: 10h}}
  - {at: 1h, next_due: {pool: jobs, max_items: 2}, expect: {keys: [k1, k2]}}

- name: NOT_STARTED with a next run snoozes the job, and refunds its tokens
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, cost: 100, max_attempts: 1}}
  - repeat: 5
    steps:
    - {at: +15s, next_due: {pool: jobs, as: c}, expect: {attempts: {k: 1}}}
    - {release: {permit: c.k, outcome: NOT_STARTED, next_run_in: 15s}}
  - {next_due: {pool: jobs}, expect: {keys: [], next_due_in: 15s}}
  - {acquire: {pool: jobs, tenant: b, cost: 100}, expect: {granted: 1}}

- name: a recurring job does not keep a time that it computed under a wrong clock
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 24h, catch_up: LATEST}}
  - {set_clock: {to: 2031-01-01T00:00:00Z}}
  - {next_due: {pool: jobs, as: c}}
  - {release: {permit: c.k, next_run_at: 2031-01-04T00:00:00Z}}
  - {set_clock: {to: 2030-01-01T00:00:00Z}}
  - {next_due: {pool: jobs}, expect: {keys: [], next_due_in: 72h}}
