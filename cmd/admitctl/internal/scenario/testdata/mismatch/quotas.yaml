# 11: "a", step 1: want limits {b: {remaining: 9}}, got {b: {remaining: 7}}
# 12: "a", step 2: want limits {}, got {b: {}}
# 13: "a", step 3: want bucket_ignored true, got false
# 15: "a", step 5: want cost {k: 3}, got {k: 2}
# 15: "a", step 5: want costs {k: {m: 2}}, got {k: {m: 1}}
# 17: "a", step 7: want dead_letters {k: DEADLINE_EXCEEDED}, got {k: DEAD}
policy: {pools: [{name: p, buckets: [{name: b, scope: POOL, capacity: 10, refill: 1, period: 1s, meter: m}]}]}
tests:
- name: a
  steps:
  - {acquire: {pool: p, tenant: a, cost: 3, report_limits: true, as: P}, expect: {limits: {b: {remaining: 9}}}}
  - {acquire: {pool: p, tenant: a, report_limits: true}, expect: {limits: {}}}
  - {release: {permit: P}, expect: {bucket_ignored: true}}
  - {schedule: {pool: p, tenant: a, key: k, cost: 2, costs: {m: 1}}}
  - {next_due: {pool: p, as: c}, expect: {cost: {k: 3}, costs: {k: {m: 2}}}}
  - {release: {permit: c.k, outcome: DEAD}}
  - {state: {pool: p}, expect: {dead_letters: {k: DEADLINE_EXCEEDED}}}
