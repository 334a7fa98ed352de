# Jumps of the wall clock, and changes of time zone.
policy:
  pools:
  - name: jobs
    retry: {base: 10s, max: 10s}
    cadences: [{name: poll, base: 1m, max: 1h, factor: 2}]
  - {name: month, buckets: [{name: b, scope: TENANT, capacity: 10, window: MONTH}]}

tests:
- name: a recurring job returns to its boundaries
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, due_in: 48h, every: 5m, catch_up: LATEST}}
  - {at: 48h, set_clock: {to: 2030-01-04T00:00:00Z}}
  - {next_due: {pool: jobs, as: C}, expect: {keys: [k]}}
  - {release: {permit: C.k, outcome: DONE}}
  - {restore: {}}
  - {at: +6s, set_clock: {to: 2030-01-03T00:00:06Z}}
  - {next_due: {pool: jobs}, expect: {keys: [], next_due_in: 4m54s}}

- name: a job that is claimed during the correction returns too
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 5m, catch_up: LATEST}}
  - {set_clock: {to: 2031-01-01T00:00:00Z}}
  - {next_due: {pool: jobs, as: C}, expect: {keys: [k]}}
  - {set_clock: {to: 2030-01-01T00:00:00Z}}
  - {release: {permit: C.k, outcome: DONE}}
  - {next_due: {pool: jobs}, expect: {keys: [], next_due_in: 5m}}

- name: a catch-up does not resume next year
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, every: 5m}}
  - {set_clock: {to: 2031-01-01T00:00:00Z}}
  - {next_due: {pool: jobs, as: C}, expect: {keys: [k]}}
  - {release: {permit: C.k, outcome: DONE}}
  - {set_clock: {to: 2030-01-01T00:00:00Z}}
  - repeat: 70
    steps:
    - {at: +5m, next_due: {pool: jobs, as: "C{i}"}, expect: {keys: [k]}}
    - {release: {permit: "C{i}.k", outcome: DONE}}

- name: retries, cadences, reruns, redrives and delays come back
  steps:
  - {set_clock: {to: 2031-01-01T00:00:00Z}}
  - {schedule: {pool: jobs, tenant: a, key: retry}}
  - {schedule: {pool: jobs, tenant: a, key: cadence, cadence: poll}}
  - {schedule: {pool: jobs, tenant: a, key: rerun}}
  - {schedule: {pool: jobs, tenant: a, key: redrive}}
  - {schedule: {pool: jobs, tenant: a, key: delay, due_in: 2m}}
  - {next_due: {pool: jobs, max_items: 9, as: C}, expect: {claims: {a: 4}}}
  - {release: {permit: C.retry, outcome: FAILED}}
  - {release: {permit: C.cadence, outcome: DONE}}
  - {release: {permit: C.redrive, outcome: DEAD}}
  - {redrive: {pool: jobs}}
  - {schedule: {pool: jobs, tenant: a, key: rerun, rerun: true, due_in: 30s}}
  - {set_clock: {to: 2030-01-01T00:00:00Z}}
  - {release: {permit: C.rerun, outcome: DONE}}
  - {next_due: {pool: jobs, max_items: 9, ttl: 5m}, expect: {keys: [redrive]}}
  - {at: 10s, next_due: {pool: jobs, max_items: 9, ttl: 5m}, expect: {keys: [retry]}}
  - {at: 30s, next_due: {pool: jobs, max_items: 9, ttl: 5m}, expect: {keys: [rerun]}}
  - {at: 1m, next_due: {pool: jobs, max_items: 9, ttl: 5m}, expect: {keys: [cadence]}}
  - {at: 2m, next_due: {pool: jobs, max_items: 9, ttl: 5m}, expect: {keys: [delay]}}

- name: deadlines come back, also one that a rerun extended
  steps:
  - {set_clock: {to: 2031-01-01T00:00:00Z}}
  - {schedule: {pool: jobs, tenant: a, key: "k{n}", deadline_in: 1m}, times: 2}
  - {at: 1s, schedule: {pool: jobs, tenant: a, key: k2, deadline_in: 1m, rerun: true}}
  - {set_clock: {to: 2030-01-01T00:00:01Z}}
  - {at: 60s, tick: {}}
  - {state: {pool: jobs}, expect: {dead: 0}}
  - {at: 61s, tick: {}}
  - {state: {pool: jobs}, expect: {dead: 2}}

- name: a job from before the jump keeps its time
  steps:
  - {schedule: {pool: jobs, tenant: a, key: now}}
  - {schedule: {pool: jobs, tenant: a, key: once, due_in: 3h}}
  - {schedule: {pool: jobs, tenant: a, key: recurs, due_in: 4h, every: 1m}}
  - {at: 1h, set_clock: {to: 2031-01-01T00:00:00Z}}
  - {set_clock: {to: 2030-01-01T01:00:00Z}}
  - {state: {pool: jobs}, expect: {due: 1}}
  - {unschedule: {pool: jobs, tenant: a, key: now}}
  - {next_due: {pool: jobs}, expect: {keys: [], next_due_in: 2h}}

- name: a clock that was briefly behind makes nothing early
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k, due_in: 3h}}
  - {set_clock: {to: 2020-01-01T00:00:00Z}}
  - {at: 20m, set_clock: {to: 2030-01-01T00:20:00Z}}
  - {set_clock: {to: 2020-01-01T00:00:00Z}}
  - {at: 50m, set_clock: {to: 2030-01-01T00:50:00Z}}
  - {at: 2h, next_due: {pool: jobs}, expect: {keys: [], next_due_in: 1h}}

- name: a clock that was ahead from the start is repaired after an hour
  steps:
  - {schedule: {pool: jobs, tenant: a, key: k}}
  - {set_clock: {to: 2029-01-01T00:00:00Z}}
  - {restore: {}}
  - {at: 59m, next_due: {pool: jobs}, expect: {keys: []}}
  - {at: 1h, next_due: {pool: jobs}, expect: {keys: [k]}}

- name: an outage that never happened is repaired at once
  steps:
  - {new_leader: {gap: 48h}}
  - {schedule: {pool: jobs, tenant: a, key: k}}
  - {set_clock: {to: 2030-01-01T00:00:00Z}}
  - {next_due: {pool: jobs}, expect: {keys: [k]}}

- name: a clock that is a year ahead grants no second budget
  start: 2030-01-31T00:00:00Z
  steps:
  - {acquire: &all {pool: month, tenant: a, cost: 10, rate_only: true}, expect: {granted: 1}}
  - {set_clock: {to: 2031-01-10T00:00:00Z}}
  - {acquire: *all, expect: {shed: 1}}
  - {restore: {}}
  - {set_clock: {to: 2032-01-10T00:00:00Z}}
  - {at: 1h, acquire: *all, expect: {shed: 1}}
  - {set_clock: {to: 2030-01-31T01:00:00Z}}
  - {acquire: *all, expect: {shed: 1, retry_after: 23h}}
  - {at: 24h, acquire: *all, times: 2, expect: {granted: 1}}

- name: a jump that lasts opens its window after a day
  steps:
  - {acquire: *all, expect: {granted: 1}}
  - {set_clock: {to: 2031-01-10T00:00:00Z}}
  - {acquire: *all, expect: {shed: 1, retry_after: 24h}}
  - {at: 24h, acquire: *all, times: 2, expect: {granted: 1}}

- name: a waiter gets the next window on time through a jump
  start: 2030-01-31T23:59:30Z
  steps:
  - {acquire: {pool: month, tenant: a, cost: 10, max_wait: 1m, as: "P{n}"}, times: 2, expect: {granted: 1, waiting: 1}}
  - {set_clock: {to: 2031-01-10T00:00:00Z}, expect: {grants: []}}
  - {at: 6s, set_clock: {to: 2030-01-31T23:59:36Z}, expect: {grants: []}}
  - {at: 30s, tick: {}, expect: {grants: [P2]}}

- name: a zone further west extends the window
  start: 2030-03-31T00:00:00Z
  steps:
  - {acquire: *all, expect: {granted: 1}}
  - policy: &chicago {pools: [{name: month, buckets: [{name: b, scope: TENANT, capacity: 10, window: MONTH, time_zone: America/Chicago}]}]}
  - {acquire: *all, expect: {shed: 1, retry_after: 29h}}
  - {at: 29h, acquire: *all, times: 2, expect: {granted: 1, retry_after: 720h}}

- name: a zone that is in the next month already keeps the window's end
  start: 2030-03-31T20:00:00Z
  steps:
  - {acquire: *all, expect: {granted: 1}}
  - policy: &tokyo {pools: [{name: month, buckets: [{name: b, scope: TENANT, capacity: 10, window: MONTH, time_zone: Asia/Tokyo}]}]}
  - {acquire: *all, expect: {shed: 1, retry_after: 4h}}
  - {at: 4h, acquire: *all, times: 2, expect: {granted: 1, retry_after: 711h}}

- name: a zone that is still in the last month does not start this one again
  start: 2030-04-01T01:00:00Z
  steps:
  - {acquire: *all, expect: {granted: 1}}
  - policy: *chicago
  - {restore: {}}
  - {at: 5h, acquire: *all, expect: {shed: 1}}
  - {at: 720h, acquire: *all, expect: {shed: 1, retry_after: 4h}}
  - {at: 724h, acquire: *all, expect: {granted: 1}}

- name: switching zones back and forth grants nothing
  start: 2030-03-31T16:00:00Z
  steps:
  - policy: *tokyo
  - {at: 8h, acquire: *all, expect: {granted: 1}}
  - repeat: 20
    steps:
    - policy: *chicago
    - {at: +2h, acquire: *all, expect: {shed: 1}}
    - policy: *tokyo
    - {at: +2h, acquire: *all, expect: {shed: 1}}

- name: a bucket that joins another's zone keeps its own window
  start: 2030-04-01T01:00:00Z
  steps:
  - policy:
      pools:
      - name: month
        buckets:
        - {name: user, scope: KEY, key: user, capacity: 10, window: MONTH}
        - &other {name: other, scope: POOL, capacity: 10, window: MONTH, time_zone: America/Chicago}
  - {acquire: &user {pool: month, tenant: a, cost: 10, keys: {user: u}, rate_only: true}, expect: {granted: 1}}
  - policy: {pools: [{name: month, buckets: [{name: user, scope: KEY, key: user, capacity: 10, window: MONTH, time_zone: America/Chicago}, *other]}]}
  - {restore: {}}
  - {at: 5h, acquire: *user, expect: {shed: 1}}
  - {acquire: {pool: month, tenant: a, cost: 10, keys: {user: v}, rate_only: true}, expect: {granted: 1}}
