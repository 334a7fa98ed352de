# Due entries with costs and deadlines.
policy:
  pools:
  - name: llm
    permit_ttl: 10m
    buckets:
    - {name: total, scope: POOL, capacity: 100, refill: 10, period: 1s}
    - {name: output, scope: POOL, capacity: 50, refill: 1, period: 1s, meter: output}
  - name: sms
    retry: {max_attempts: 5, base: 1s, max: 1s}
    buckets: [{name: provider, scope: POOL, capacity: 1, refill: 1, period: 1s}]
tests:
- name: a claim charges and carries its entry's costs, and its release settles them
  steps:
  - {schedule: {pool: llm, tenant: a, key: k, cost: 60, costs: {output: 20}}}
  - {state: {pool: llm}, expect: {buckets: {total: 100, output: 50}}}
  - {restore: {}}
  - {next_due: {pool: llm, as: c}, expect: {cost: {k: 60}, costs: {k: {output: 20}}}}
  - {state: {pool: llm}, expect: {buckets: {total: 40, output: 30}}}
  - {release: {permit: c.k, actual_cost: 45, actual_costs: {output: 5}}, expect: {ok: true}}
  - {state: {pool: llm}, expect: {buckets: {total: 55, output: 45}}}

- name: a costly entry waits for its tokens, and cheap ones do not starve it
  steps:
  - {schedule: {pool: llm, tenant: a, key: "big{n}", cost: 80, costs: {output: 0}}, times: 2}
  - {schedule: {pool: llm, tenant: a, key: small}}
  - {next_due: {pool: llm, max_items: 10}, expect: {keys: [big1], held: {a: {reason: POOL_RATE, retry_after: 6s}}}}
  - {at: 5999ms, next_due: {pool: llm, max_items: 10}, expect: {keys: []}}
  - {at: 6s, next_due: {pool: llm, max_items: 10}, expect: {keys: [big2]}}
  - {at: 6100ms, next_due: {pool: llm, max_items: 10}, expect: {keys: [small]}}

- name: an entry that no bucket could grant is refused when scheduled
  steps:
  - {schedule: {pool: llm, tenant: a, key: k, cost: 101, costs: {output: 1}}, expect: {error: NEVER_GRANTABLE}}
  - {schedule: {pool: llm, tenant: a, key: k, costs: {output: 51}}, expect: {error: NEVER_GRANTABLE}}
  - {state: {pool: llm}, expect: {due: 0}}

- name: scheduling a key again replaces its cost
  steps:
  - {schedule: {pool: llm, tenant: a, key: k, cost: 40}}
  - {schedule: {pool: llm, tenant: a, key: k, cost: 7}}
  - {next_due: {pool: llm}, expect: {cost: {k: 7}}}
  - {state: {pool: llm}, expect: {buckets: {total: 93, output: 43}}}

- name: every occurrence of a recurring entry has its cost
  steps:
  - {schedule: {pool: llm, tenant: a, key: k, cost: 30, every: 1s, costs: {output: 0}}}
  - {next_due: {pool: llm, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k}, expect: {ok: true}}
  - {at: 1s, next_due: {pool: llm}, expect: {cost: {k: 30}}}
  - {state: {pool: llm}, expect: {buckets: {total: 50}}}

- name: an entry too large for a later policy holds up no other tenant
  policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 100, refill: 10, period: 1s}]}]}
  steps:
  - {schedule: {pool: p, tenant: a, key: big, cost: 80}}
  - {schedule: {pool: p, tenant: b, key: small}}
  - {policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 50, refill: 10, period: 1s}]}]}}
  - {next_due: {pool: p, max_items: 10}, expect: {keys: [small]}}
  - {state: {pool: p}, expect: {dead_letters: {big: NEVER_GRANTABLE}}}
  - {schedule: {pool: p, tenant: a, key: big, cost: 80}, expect: {error: NEVER_GRANTABLE}}
  - {redrive: {pool: p}}
  - {state: {pool: p}, expect: {due: 0, dead_letters: {big: NEVER_GRANTABLE}}}
  - {policy: &roomy {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 100, refill: 10, period: 1s}]}]}}
  - {schedule: {pool: p, tenant: a, key: big, cost: 80}}
  - {next_due: {pool: p}, expect: {keys: [big]}}

- name: the retry or the rerun of a claim dies too, here of a new leave_tokens
  policy: *roomy
  steps:
  - {schedule: {pool: p, tenant: a, key: "k{n}", cost: 40}, times: 2}
  - {next_due: {pool: p, max_items: 2, as: c}, expect: {keys: [k1, k2]}}
  - {schedule: {pool: p, tenant: a, key: k2, cost: 40, rerun: true}}
  - policy: &tight
      pools:
      - name: p
        lanes: [{name: high}, {name: default, leave_tokens: {b: 70}}]
        buckets: [{name: b, scope: POOL, capacity: 100, refill: 10, period: 1s}]
  - {state: {pool: p}, expect: {dead: 0}}
  - {release: {permit: c.k1, outcome: FAILED}}
  - {release: {permit: c.k2}}
  - {state: {pool: p}, expect: {dead_letters: {k1: NEVER_GRANTABLE, k2: NEVER_GRANTABLE}}}

- name: a recurring entry loses only the occurrences that come due while it does not fit
  policy: *roomy
  steps:
  - {schedule: {pool: p, tenant: a, key: k, cost: 40, due_in: 1m, every: 1m}}
  - {policy: *tight}
  - {at: 59s, state: {pool: p}, expect: {dead: 0}}
  - {restore: {}}
  - {at: 150s, state: {pool: p}, expect: {dead: 2}}
  - {policy: *roomy}
  - {at: 3m, next_due: {pool: p}, expect: {keys: [k]}}

- name: a fresh login code does not wait behind an hour of stale ones
  steps:
  - {schedule: {pool: sms, tenant: a, key: "stale{n}", deadline_in: 5m}, times: 3600}
  - {at: 1h, schedule: {pool: sms, tenant: a, key: fresh, deadline_in: 5m}}
  - {tick: {}, times: 20, every: 5ms} # as a leader would; it buries a bounded number at a time
  - {next_due: {pool: sms, max_items: 10}, expect: {keys: [fresh]}}
  - {state: {pool: sms}, expect: {dead: 3600, due: 0}}

- name: a stale entry is never claimed, however many there are
  steps:
  - {schedule: {pool: sms, tenant: a, key: "stale{n}", deadline_in: 5m}, times: 5000}
  - {at: 1h, next_due: {pool: sms, max_items: 10}, times: 3, expect: {keys: []}}
  - {state: {pool: sms}, expect: {buckets: {provider: 1}}}

- name: a missed deadline makes a dead letter and spends no token
  steps:
  - {schedule: {pool: sms, tenant: a, key: k, deadline_at: 2030-01-01T00:01:00Z}}
  - {restore: {}}
  - {at: 59999ms, state: {pool: sms}, expect: {due: 1, dead: 0}}
  - {at: 1m, state: {pool: sms}, expect: {due: 0, dead_letters: {k: DEADLINE_EXCEEDED}, buckets: {provider: 1}}}

- name: deadline_in counts from the due time
  steps:
  - {schedule: {pool: sms, tenant: a, key: "k{n}", due_in: 1m, deadline_in: 10s}, times: 2}
  - {at: 69999ms, next_due: {pool: sms}, expect: {keys: [k1]}}
  - {at: 70s, state: {pool: sms}, expect: {dead_letters: {k2: DEADLINE_EXCEEDED}}}

- name: a deadline passes behind other entries and in a paused tenant
  steps:
  - {schedule: {pool: sms, tenant: a, key: first}}
  - {schedule: {pool: sms, tenant: a, key: second, deadline_in: 10s}}
  - {pause: {pool: sms, tenant: a}}
  - {at: 10s, state: {pool: sms}, expect: {due: 1, dead_letters: {second: DEADLINE_EXCEEDED}}}

- name: a deadline in the past is missed at once
  steps:
  - {schedule: {pool: sms, tenant: a, key: k, deadline_at: 2029-12-31T00:00:00Z}}
  - {next_due: {pool: sms}, expect: {keys: []}}
  - {state: {pool: sms}, expect: {dead_letters: {k: DEADLINE_EXCEEDED}}}

- name: a running attempt may finish after the deadline
  steps:
  - {schedule: {pool: sms, tenant: a, key: k, deadline_in: 5s}}
  - {next_due: {pool: sms, as: c}, expect: {keys: [k]}}
  - {at: 10s, renew: {permit: c.k}, expect: {ok: true}}
  - {release: {permit: c.k}, expect: {ok: true}}
  - {state: {pool: sms}, expect: {due: 0, dead: 0}}

- name: a failure is retried before the deadline, which does not move, and not after it
  steps:
  - {schedule: {pool: sms, tenant: a, key: k, deadline_in: 5s}}
  - {next_due: {pool: sms, as: c}, expect: {keys: [k]}}
  - {at: 3s, release: {permit: c.k, outcome: FAILED}, expect: {ok: true}}
  - {at: 4s, next_due: {pool: sms, as: c}, expect: {attempts: {k: 2}}}
  - {at: 6s, release: {permit: c.k, outcome: FAILED}, expect: {ok: true}}
  - {at: 7s, next_due: {pool: sms}, expect: {keys: []}}
  - {state: {pool: sms}, expect: {dead: 1}}

- name: scheduling a key again replaces its deadline
  steps:
  - {schedule: {pool: sms, tenant: a, key: k, deadline_in: 5s}}
  - {schedule: {pool: sms, tenant: a, key: k}}
  - {at: 1m, next_due: {pool: sms}, expect: {keys: [k]}}

- name: an equal entry revives one that missed its deadline
  steps:
  - &code {schedule: {pool: sms, tenant: a, key: k, deadline_in: 5s, dedupe: true}}
  - {at: 5s, state: {pool: sms}, expect: {dead: 1}}
  - *code
  - {state: {pool: sms}, expect: {dead: 0, due: 1}}

- name: also in the log entry in which that deadline passes
  steps:
  - *code
  - {at: 5s, schedule: {pool: sms, tenant: a, key: k, deadline_in: 5s, dedupe: true}}
  - {at: 9s, next_due: {pool: sms}, expect: {keys: [k]}}

- name: a rerun restarts deadline_in and keeps its place
  steps:
  - {schedule: {pool: sms, tenant: a, key: "k{n}", deadline_in: 5s, rerun: true}, times: 2}
  - {schedule: {pool: sms, tenant: a, key: later}}
  - {at: 4s, schedule: {pool: sms, tenant: a, key: "k{n}", deadline_in: 5s, rerun: true}, times: 2}
  - {restore: {}}
  - {at: 8999ms, next_due: {pool: sms}, expect: {keys: [k1]}}
  - {at: 9s, state: {pool: sms}, expect: {dead_letters: {k2: DEADLINE_EXCEEDED}}}

- name: a redrive removes the deadline and keeps the cost
  steps:
  - {schedule: {pool: llm, tenant: a, key: k, cost: 9, deadline_in: 5s}}
  - {at: 10s, state: {pool: llm}, expect: {dead: 1}}
  - {redrive: {pool: llm}}
  - {at: 1h, next_due: {pool: llm}, expect: {cost: {k: 9}}}
