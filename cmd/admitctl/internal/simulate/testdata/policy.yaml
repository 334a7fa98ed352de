pools:
- name: email
  max_active: 4
  buckets:
  - {name: provider, scope: POOL, capacity: 10, refill: 10, period: 1s}
  lanes: [{name: high}, {name: low}]
  categories: {otp: high, news: low}
  worker_categories: [otp]
- name: other
- name: llm
  lanes: [{name: all}]
  buckets:
  - {name: input, scope: POOL, capacity: 10, refill: 10, period: 1s, meter: input}
  - {name: per-user, scope: KEY, key: user, capacity: 10, refill: 10, period: 1s}
