# 26:10: expected a duration from 0s to 878400h, got "soon"
# 26:43: expected 1 to 254 bytes of letters, digits and ._:/-@+|='&#%!~, got "a b"
# 26:56: expected a whole number from 1 to 9007199254740992, got "0"
# 26:64: expected a duration from 1s to 24h, got "25h"
# 27:42: expected a whole number from 1 to 9007199254740992, got "-3"
# 27:54: expected a whole number from 1 to 1000000, got "0"
# 28:55: expected a whole number from -9007199254740992 to 9223372036854775807, got "many"
# 28:74: expected a duration such as 1500ms, or none, got "later"
# 29:37: expected a whole number from 1 to 1000, got "2000"
# 29:50: expected a list of names, got "top"
# 29:87: expected two numbers, got 1
# 30:36: expected one of DONE, FAILED, THROTTLED, NOT_STARTED, DEAD, got "FINE"
# 30:56: expected true or false, got "yep"
# 31:37: a step takes one verb, and this one already has acquire
# 32:5: expected a verb: acquire, next_due, schedule, unschedule, run_now, redrive, explain, report_demand, renew, release, revoke, pause, resume, update_tenant, delete_tenant, reset_bucket, credit_bucket, policy, tick, new_leader, set_clock, restore, state
# 33:45: a group of steps cannot have every
# 34:5: expected repeat and steps together
# 35:5: expected a step, got a list
# 36:3: two tests are named "a"
# 37:10: expected at least one step
# 38:3: expected a name
policy: {pools: [{name: p}]}
tests:
- name: a
  steps:
  - {at: soon, acquire: {pool: p, tenant: "a b", cost: 0, ttl: 25h}}
  - {acquire: {pool: p, tenant: a, cost: -3}, times: 0}
  - {acquire: {pool: p, tenant: a}, expect: {granted: many, retry_after: later}}
  - {next_due: {pool: p, max_items: 2000, lanes: top}, expect: {claims: {a: {between: [1]}}}}
  - {release: {permit: A, outcome: FINE}, expect: {ok: yep}}
  - {acquire: {pool: p, tenant: a}, tick: {}}
  - {times: 3}
  - {repeat: 3, steps: [{tick: {}}], every: 1s}
  - {repeat: 3}
  - [tick]
- name: a
  steps: []
- steps: [{tick: {}}]
