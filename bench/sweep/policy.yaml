x-limits: &limits {new_tenants_per_second: 100000}
pools:
- {name: jobs, limits: *limits, max_active: 1000, lanes: [{name: high}, {name: low}]}
- {name: small}
- {name: dead, limits: *limits, retry: {max_attempts: 1}}
- {name: retries, limits: *limits, retry: {base: 1h, max: 1h}}
- {name: groups}
- {name: plain, limits: *limits}
- name: hosts
  limits: *limits
  buckets: [{name: host, scope: KEY, key: host, all_tenants: true, capacity: 10, refill: 10, period: 1s}]
- name: shares
  limits: *limits
  max_active: 32
  lanes: [{name: urgent}, {name: bulk, min_share: 30, leave_slots: 0}]
  categories: {urgent: urgent, bulk: bulk}
- {name: events, limits: *limits, events: {max_count: 1000000}}
- {name: held, limits: *limits}
- name: api
  limits: *limits
  usage: {by: [user], rows_per_day: 100000}
  buckets:
  - {name: month, scope: TENANT, capacity: 100000, window: MONTH}
  - {name: user, scope: KEY, key: user, capacity: 1000, window: DAY}
  tenants: {plans: {pro: {max_active: 50}}}
- {name: celery}
- {name: bullmq}
- {name: commands}
- name: llm
  usage: {by: [model]}
  buckets: [&tokens {name: tokens, scope: POOL, capacity: 90000000000, refill: 100000000000, period: 1m, meter: tokens}]
- name: llm-budget
  usage: {by: [model]}
  buckets: [*tokens, {name: budget, scope: TENANT, money: 1000000.00, window: MONTH, meter: money}]
