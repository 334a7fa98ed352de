# 11:10: expected a time from 1971 to 2150 such as 2030-01-31T23:00:00Z, got "2030-01-31": it has no time zone; end it with a time and zone such as 23:00Z or 23:00 +01:00
# 13:44: expected a name of 1 to 64 of A-Z a-z 0-9 . _ -, got "a=b"
# 13:55: expected a whole number from 0 to 9007199254740992, got "-1"
# 14:49: expected a value of 1 to 256 bytes, got 0
# 15:54: limits requires report_limits: true
# 16:16: set only one of deadline_at, deadline_in, every and cadence
# 17:37: expected tokens by name, such as {input: 3000}, got "5"
policy: {pools: [{name: p}]}
tests:
- name: a
  start: 2030-01-31
  steps:
  - {acquire: {pool: p, tenant: a, costs: {a=b: 1, c: -1}}}
  - {acquire: {pool: p, tenant: a, keys: {user: ""}}}
  - {acquire: {pool: p, tenant: a}, expect: {limits: {}}}
  - {schedule: {pool: p, tenant: a, key: k, every: 1s, deadline_in: 1s}}
  - {release: {permit: A, observed: 5}}
