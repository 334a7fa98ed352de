# An adaptive KEY bucket tells a bad job from a dead endpoint, and backs off each.
policy:
  pools:
  - name: p
    max_pause: 2m
    retry: {max_attempts: 3, base: 1h, max: 1h}
    buckets:
    - {name: egress, scope: POOL, concurrent: true, charge: PERMIT, capacity: 500, adaptive: {min: 20}}
    - {name: hosts, scope: KEY, key: host, concurrent: true, charge: PERMIT, capacity: 12, adaptive: {min: 1}}
tests:
- name: a job that is refused again and again doubles its own delay and spends no attempt
  steps:
  - {schedule: {pool: p, tenant: a, key: j, keys: {host: h}}}
  - {next_due: {pool: p, as: c1}}
  - {release: {permit: c1.j, outcome: THROTTLED, retry_after: 30s}}
  - {at: 31s, next_due: {pool: p}, expect: {keys: []}}
  - {at: 33s, next_due: {pool: p, as: c2}, expect: {attempts: {j: 1}}}
  - {release: {permit: c2.j, outcome: THROTTLED, retry_after: 30s}}
  - {restore: {}}
  - {at: 65s, next_due: {pool: p}, expect: {keys: []}}
  - {at: 68s, next_due: {pool: p}, expect: {attempts: {j: 1}, due_at: {j: 0s}}}

- name: one bad job never pauses its key
  steps:
  - {schedule: {pool: p, tenant: a, key: bad, keys: {host: h}}}
  - repeat: 8
    steps:
    - {at: +2m, next_due: {pool: p, as: "c{i}"}, expect: {keys: [bad]}}
    - {release: {permit: "c{i}.bad", outcome: THROTTLED}}
  - {schedule: {pool: p, tenant: a, key: good, keys: {host: h}}}
  - {next_due: {pool: p}, expect: {keys: [good]}}

- name: a throttled job goes behind the other jobs of its key
  steps:
  - {schedule: {pool: p, tenant: a, key: "j{n}", keys: {host: h}}, times: 2}
  - {next_due: {pool: p, as: c}, expect: {keys: [j1]}}
  - {release: {permit: c.j1, outcome: THROTTLED, retry_after: 30s}}
  - {at: 10m, next_due: {pool: p, as: d}, expect: {keys: [j2]}}
  - {release: {permit: d.j2}}
  - {next_due: {pool: p}, expect: {keys: [j1]}}

- name: an ordered job keeps its place
  steps:
  - {schedule: {pool: p, tenant: a, key: "j{n}", keys: {host: h}, lock_key: l, ordered: true}, times: 2}
  - {next_due: {pool: p, as: c}, expect: {keys: [j1]}}
  - {release: {permit: c.j1, outcome: THROTTLED}}
  - {at: 1s, next_due: {pool: p}, expect: {keys: []}}
  - {at: 3s, next_due: {pool: p}, expect: {keys: [j1]}}

- name: going behind does not put off a job's deadline
  steps:
  - {schedule: {pool: p, tenant: a, key: j, keys: {host: h}, deadline_in: 1m}}
  - {at: 50s, next_due: {pool: p, as: c}}
  - {release: {permit: c.j, outcome: THROTTLED, retry_after: 30s}}
  - {restore: {}}
  - {at: 1m, tick: {}}
  - {state: {pool: p}, expect: {dead_letters: {j: DEADLINE_EXCEEDED}}}

- name: a job that was sent back while the clock was ahead comes back with the clock
  steps:
  - {schedule: {pool: p, tenant: a, key: j, keys: {host: h}}}
  - {set_clock: {to: "2036-01-01T00:00:00Z"}}
  - {next_due: {pool: p, as: c}}
  - {release: {permit: c.j, outcome: THROTTLED}}
  - {set_clock: {to: "2031-01-01T00:00:00Z"}}
  - {at: +10m, tick: {}}
  - {at: +2m, next_due: {pool: p}, expect: {keys: [j]}}

- name: two jobs that fail pause the key, for twice as long after each probe, until a success
  steps:
  - {schedule: {pool: p, tenant: a, key: "j{n}", keys: {host: h}}, times: 9}
  - repeat: 2
    steps:
    - {next_due: {pool: p, as: "c{i}"}}
    - {release: {permit: "c{i}.j{i}", outcome: FAILED, overloaded: true}}
  - {next_due: {pool: p}, expect: {keys: [], held: {a: {reason: KEY_PAUSED}}}}
  - {explain: {pool: p, tenant: a, key: j3}, expect: {reason: PROVIDER_PAUSED}}
  - {at: 7s, next_due: {pool: p}, expect: {keys: []}}
  - {at: 8s, next_due: {pool: p, max_items: 9, as: c3}, expect: {keys: [j3], held: {a: {reason: KEY_CAP}}}}
  - {release: {permit: c3.j3, outcome: FAILED, overloaded: true}}
  - {restore: {}}
  - {at: 23s, next_due: {pool: p}, expect: {keys: []}}
  - {at: 24s, next_due: {pool: p, max_items: 9, as: c4}, expect: {keys: [j4]}}
  - {at: 34s, release: {permit: c4.j4, outcome: FAILED, overloaded: true}}
  - {at: 153s, next_due: {pool: p}, expect: {keys: []}} # a call that hangs backs off further, up to max_pause
  - {at: 154s, next_due: {pool: p, max_items: 9, as: c5}, expect: {keys: [j5]}}
  - {release: {permit: c5.j5}}
  - {next_due: {pool: p, max_items: 9}, expect: {keys: [j6, j7]}}

- name: refusals without a retry_after pause the key too, and an operator can resume it
  steps:
  - {schedule: {pool: p, tenant: a, key: "j{n}", keys: {host: h}}, times: 9}
  - repeat: 2
    steps:
    - {next_due: {pool: p, as: "c{i}"}}
    - {release: {permit: "c{i}.j{i}", outcome: THROTTLED}}
  - {next_due: {pool: p}, expect: {keys: []}}
  - {resume: {pool: p, bucket: hosts, tenant: a, key: h}}
  - {next_due: {pool: p, as: c3}, expect: {keys: [j3]}}
  - {release: {permit: c3.j3, outcome: THROTTLED}}
  - {next_due: {pool: p}, expect: {keys: [j4]}} # the backoff starts over

- name: a release that names no bucket pauses its key, and not the pool
  steps:
  - {acquire: {pool: p, tenant: a, keys: {host: h}, as: first}}
  - {release: {permit: first, outcome: THROTTLED, retry_after: 30s}}
  - {acquire: {pool: p, tenant: a, keys: {host: h}}, expect: {reason: PROVIDER_PAUSED, retry_after: 30s}}
  - {acquire: {pool: p, tenant: b, keys: {host: other}}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: b, as: keyless}, expect: {granted: 1}}
  - {release: {permit: keyless, outcome: THROTTLED, retry_after: 5s}}
  - {acquire: {pool: p, tenant: c}, expect: {reason: PROVIDER_PAUSED, retry_after: 5s}}

- name: an edit of the policy does not put off the end of idle keys
  policy:
    pools:
    - {name: p, limits: {keys: 20}, buckets: [{name: hosts, scope: KEY, key: host, concurrent: true, capacity: 12, adaptive: {}}]}
  steps:
  - {acquire: {pool: p, tenant: a, keys: {host: "h{n}"}, as: "p{n}"}, times: 20, expect: {granted: 20}}
  - {release: {permit: "p{n}"}, times: 20}
  - {at: 50m, policy: {pools: [{name: p, limits: {keys: 20}, buckets: [{name: hosts, scope: KEY, key: host, concurrent: true, capacity: 8, adaptive: {min: 4}}]}]}}
  - {at: 59m, acquire: {pool: p, tenant: a, keys: {host: new}}, expect: {reason: CARDINALITY}}
  - {at: 60m, acquire: {pool: p, tenant: a, keys: {host: new}}, expect: {granted: 1}}
- name: a dead endpoint does not pause its account
  policy:
    pools:
    - name: p
      buckets:
      - {name: account, scope: KEY, key: account, concurrent: true, capacity: 50, adaptive: {min: 1}}
      - {name: endpoint, scope: KEY, key: endpoint, concurrent: true, capacity: 4, adaptive: {min: 1}}
  steps:
  - repeat: 2
    steps:
    - {acquire: {pool: p, tenant: a, keys: {account: x, endpoint: dead}, as: "p{i}"}}
    - {release: {permit: "p{i}", outcome: FAILED, overloaded: true}}
  - {acquire: {pool: p, tenant: a, keys: {account: x, endpoint: dead}}, expect: {reason: PROVIDER_PAUSED}}
  - {acquire: {pool: p, tenant: a, keys: {account: x, endpoint: fine}}, expect: {granted: 1}}
- name: one job's retries lengthen the first pause only so far
  policy:
    pools: [{name: p, buckets: [{name: endpoint, scope: KEY, key: endpoint, concurrent: true, capacity: 4, adaptive: {min: 1}}]}]
  steps:
  - {schedule: {pool: p, tenant: a, key: bad, keys: {endpoint: e}, max_attempts: 20}}
  - repeat: 8
    steps:
    - {at: +5m, next_due: {pool: p, as: "c{i}"}, expect: {keys: [bad]}}
    - {release: {permit: "c{i}.bad", outcome: FAILED, overloaded: true}}
  - {acquire: {pool: p, tenant: a, keys: {endpoint: e}, as: other}}
  - {release: {permit: other, outcome: FAILED, overloaded: true}}
  - {acquire: {pool: p, tenant: a, keys: {endpoint: e}}, expect: {reason: PROVIDER_PAUSED, retry_after: 64s}}
