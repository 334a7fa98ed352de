# In a lane with account_throttling, a job whose 429 pauses a POOL bucket has no delay of its own. A job's delays include its jitter.
policy:
  pools:
  - name: p
    permit_ttl: 1h
    buckets:
    - {name: provider, scope: POOL, capacity: 10, period: 1s, sliding: true, charge: PERMIT}
    - {name: own, scope: TENANT, capacity: 100, refill: 100, period: 1s}
    - {name: domain, scope: KEY, key: domain, capacity: 100, refill: 100, period: 1s}
    lanes: [{name: urgent, account_throttling: true}, {name: bulk, account_throttling: true, batch: {size: 2}}, {name: plain}]
    categories: {code: urgent, news: bulk, report: plain}
  - name: minutely
    permit_ttl: 1h
    buckets: [{name: provider, scope: POOL, capacity: 10, window: MINUTE}]
    lanes: [{name: urgent, account_throttling: true}]
  - name: adaptive
    buckets: [{name: backend, scope: POOL, capacity: 10, concurrent: true, charge: PERMIT, adaptive: {min: 1}}]
    lanes: [{name: urgent, account_throttling: true}]
tests:
- name: the job is first after each pause, also after a restore and when the release names the bucket
  steps:
  - {at: 0s, schedule: {pool: p, tenant: shop, category: news, key: n}}
  - {schedule: {pool: p, tenant: bank, category: code, key: k}}
  - {next_due: {pool: p, max_items: 1, as: a}, expect: {keys: [k]}}
  - {release: {permit: a.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 1s, next_due: {pool: p, max_items: 1, as: b}, expect: {keys: [k]}}
  - {release: {permit: b.k, outcome: THROTTLED}}
  - {restore: {}}
  - {at: 1999ms, next_due: {pool: p}, expect: {claims: {}}}
  - {at: 2s, next_due: {pool: p, max_items: 1, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k, outcome: THROTTLED, retry_after: 1s, bucket: provider}}
  - {at: 3s, next_due: {pool: p, max_items: 1}, expect: {attempts: {k: 1}}}

- name: a batch keeps its place in a lower lane
  steps:
  - {at: 0s, schedule: {pool: p, tenant: shop, category: news, key: "n{n}"}, times: 4}
  - {next_due: {pool: p, max_items: 2, batch: true, as: a}, expect: {keys: [n1, n2]}}
  - {release: {permit: a.n1, outcome: THROTTLED, retry_after: 1s}}
  - {release: {permit: a.n2, outcome: THROTTLED, retry_after: 1s}}
  - {at: 1s, next_due: {pool: p, max_items: 2, batch: true, as: b}, expect: {keys: [n1, n2]}}
  - {release: {permit: b.n1, outcome: THROTTLED, retry_after: 1s}}
  - {release: {permit: b.n2, outcome: THROTTLED, retry_after: 1s}}
  - {at: 2s, next_due: {pool: p, max_items: 2, batch: true}, expect: {keys: [n1, n2]}}

- name: a lane without the option still delays the job
  steps:
  - {at: 0s, schedule: {pool: p, tenant: shop, category: report, key: k}}
  - {next_due: {pool: p, as: a}}
  - {release: {permit: a.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 1s, next_due: {pool: p, as: b}, expect: {keys: [k]}}
  - {release: {permit: b.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 2s, next_due: {pool: p}, expect: {claims: {}, next_due_in: 3026ms}}

- name: a 429 that pauses only a tenant or a key still delays the job
  steps:
  - {at: 0s, schedule: {pool: p, tenant: bank, category: code, key: k, keys: {domain: example.com}}}
  - {next_due: {pool: p, as: a}}
  - {release: {permit: a.k, outcome: THROTTLED, retry_after: 1s, bucket: own}}
  - {at: 1s, next_due: {pool: p, as: b}, expect: {keys: [k]}}
  - {release: {permit: b.k, outcome: THROTTLED, retry_after: 1s, bucket: domain}}
  - {at: 2s, next_due: {pool: p}, expect: {claims: {}, next_due_in: 4954ms}}

- name: a 429 that pauses nothing cannot make a hot loop
  steps:
  - {at: 0s, schedule: {pool: p, tenant: bank, category: code, key: k}}
  - {next_due: {pool: p, as: a}}
  - {release: {permit: a.k, outcome: THROTTLED, retry_after: 0s}}
  - {next_due: {pool: p, as: b}, expect: {keys: [k]}}
  - {release: {permit: b.k, outcome: THROTTLED, retry_after: 0s}}
  - {next_due: {pool: p}, expect: {claims: {}, next_due_in: 4954ms}}
  - {at: 5s, next_due: {pool: p, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k, outcome: THROTTLED, retry_after: 2s, tenant_only: true}}
  - {next_due: {pool: p}, expect: {claims: {}, next_due_in: 2082ms}}

- name: earlier 429s do not lengthen the delay of a call that outlives its window
  steps:
  - {at: 0s, schedule: {pool: minutely, tenant: bank, key: k}}
  - {next_due: {pool: minutely, as: a}}
  - {release: {permit: a.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 1s, next_due: {pool: minutely, as: b}}
  - {release: {permit: b.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 2s, next_due: {pool: minutely, as: c}, expect: {keys: [k]}}
  - {at: 61s, release: {permit: c.k, outcome: THROTTLED}}
  - {next_due: {pool: minutely}, expect: {claims: {}, next_due_in: 1044ms}}

- name: an adaptive bucket is paused only with retry_after
  steps:
  - {at: 0s, schedule: {pool: adaptive, tenant: bank, key: k}}
  - {next_due: {pool: adaptive, as: a}}
  - {release: {permit: a.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 1s, next_due: {pool: adaptive, as: b}}
  - {release: {permit: b.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 2s, next_due: {pool: adaptive, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k, outcome: THROTTLED}}
  - {next_due: {pool: adaptive}, expect: {claims: {}, next_due_in: 1044ms}}

- name: an edit that removes the option starts the job's delay from the beginning
  steps:
  - {at: 0s, schedule: {pool: adaptive, tenant: bank, key: k}}
  - {next_due: {pool: adaptive, as: a}}
  - {release: {permit: a.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 1s, next_due: {pool: adaptive, as: b}}
  - policy:
      pools:
      - name: adaptive
        buckets: [{name: backend, scope: POOL, capacity: 10, concurrent: true, charge: PERMIT, adaptive: {min: 1}}]
        lanes: [{name: urgent}]
    force: true
  - {release: {permit: b.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 2s, next_due: {pool: adaptive, as: c}, expect: {keys: [k]}}
  - {release: {permit: c.k, outcome: THROTTLED, retry_after: 1s}}
  - {at: 3s, next_due: {pool: adaptive}, expect: {claims: {}, next_due_in: 4486ms}}
