# 11:13: expected one of tenant, lane, bucket, got 0 of them
# 12:14: expected one of tenant, lane, bucket, got 2 of them
# 13:13: group requires tenant
# 14:15: retry_after requires outcome THROTTLED
# 15:15: bucket requires outcome THROTTLED
# 16:55: expected a number or {between: [lo, hi]}, got nothing
policy: {pools: [{name: p}]}
tests:
- name: a
  steps:
  - {pause: {pool: p}}
  - {resume: {pool: p, lane: l, bucket: b}}
  - {pause: {pool: p, group: g}}
  - {release: {permit: A, retry_after: 3s}}
  - {release: {permit: A, outcome: FAILED, bucket: b}}
  - {acquire: {pool: p, tenant: a}, expect: {granted: {}}}
