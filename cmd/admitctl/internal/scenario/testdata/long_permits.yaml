# Work that waits for concurrent tokens keeps limits from its own lane only behind young permits.
policy:
  pools:
  - name: p
    permit_ttl: 1h
    lanes: [{name: high}, {name: normal}, {name: low}]
    categories: {urgent: high, job: normal, bulk: low}
    buckets: [{name: gpus, scope: POOL, capacity: 4, concurrent: true}]
tests:
- name: a large request keeps the free tokens for two minutes, and is first again when the long permit ends
  steps:
  - {acquire: {pool: p, tenant: a, category: job, as: long}}
  - {schedule: {pool: p, tenant: a, category: job, key: large, cost: 4}}
  - {schedule: {pool: p, tenant: b, category: job, key: "s{n}"}, times: 5}
  - {at: 119s, next_due: {pool: p, max_items: 9}, expect: {keys: []}}
  - {at: 121s, next_due: {pool: p, max_items: 9, as: c}, expect: {keys: [s1, s2, s3]}}
  - {restore: {}}
  - {explain: {pool: p, tenant: a, key: large}, expect: {reason: POOL_CAP, blocking: [gpus]}}
  - {at: 130s, release: {permit: long}}
  - {next_due: {pool: p, max_items: 9}, expect: {keys: []}}
  - {release: {permit: "c.s{n}"}, times: 3}
  - {next_due: {pool: p, max_items: 9}, expect: {keys: [large]}}
- name: its own lane passes it, and a lower lane does not
  steps:
  - {acquire: {pool: p, tenant: a, category: job, as: long}}
  - {at: 10m, acquire: {pool: p, tenant: a, category: job, cost: 4, max_wait: 1m, as: large}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, category: bulk}, expect: {reason: POOL_CAP}}
  - {acquire: {pool: p, tenant: c, category: bulk, max_wait: 1m, as: bulk}, expect: {waiting: 1}}
  - {restore: {}}
  - {acquire: {pool: p, tenant: b, category: job, as: small}, expect: {granted: 1}}
  - {release: {permit: small}, expect: {grants: []}}
  - {release: {permit: long}, expect: {grants: [large]}}
- name: nor does a lower lane in the first poll, whether or not that names the tenant
  steps:
  - {acquire: {pool: p, tenant: a, category: job}}
  - {at: 10m, schedule: {pool: p, tenant: "t{n}", category: urgent, key: large, cost: 4}, times: 2}
  - {schedule: {pool: p, tenant: t2, category: bulk, key: bulk}}
  - {next_due: {pool: p, max_items: 9}, expect: {keys: []}}
  - {at: 12m, next_due: {pool: p, tenant: t2, max_items: 9}, expect: {keys: []}}
  - {acquire: {pool: p, tenant: c, category: bulk}, expect: {shed: 1}}
  - {at: 14m, next_due: {pool: p, lanes: [low], max_items: 9}, expect: {keys: [bulk]}}
- name: a wait ages over the calls of a caller that asks again after each timeout
  steps:
  - {acquire: {pool: p, tenant: a, category: job, as: first}}
  - repeat: 10
    steps:
    - {acquire: {pool: p, tenant: b, category: job, cost: 4, max_wait: 1m}, expect: {waiting: 1}}
    - {at: +1m, tick: {}}
  - {acquire: {pool: p, tenant: c, category: job}, expect: {granted: 1}}
  - {release: {permit: first}}
  - repeat: 3
    steps:
    - {acquire: {pool: p, tenant: b, category: job, cost: 4, max_wait: 1m}, expect: {waiting: 1}}
    - {at: +1m, tick: {}}
  - {restore: {}}
  - {acquire: {pool: p, tenant: b, category: job, cost: 4, max_wait: 1m}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, category: job}, expect: {shed: 1}}
  - {at: +1m, tick: {}}
  - {at: +6s, acquire: {pool: p, tenant: b, category: job, cost: 4, max_wait: 1m}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, category: job}, expect: {granted: 1}}
- name: a batch is in the way with what its remaining jobs hold
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      lanes: [{name: only, batch: {size: 3}}]
      buckets: [{name: gpus, scope: POOL, capacity: 5, concurrent: true}]
  steps:
  - {acquire: {pool: p, tenant: a}}
  - {at: 10m, schedule: {pool: p, tenant: b, key: "k{n}"}, times: 3}
  - {next_due: {pool: p, max_items: 3, batch: true, as: c}}
  - {release: {permit: c.k1}}
  - {restore: {}}
  - {acquire: {pool: p, tenant: c, cost: 4, max_wait: 1m}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: d}, expect: {shed: 1}}
- name: work that needs two buckets leaves the free one to its own lane, in either order of the policy
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      lanes: [{name: high}, {name: low}]
      categories: {cpu: high, gpu: high, both: high, bulk: low, other: low}
      buckets:
      - {name: cpus, scope: POOL, capacity: 1, concurrent: true, categories: [cpu, both, bulk]}
      - {name: gpus, scope: POOL, capacity: 1, concurrent: true, categories: [gpu, both, other]}
  steps:
  - {acquire: {pool: p, tenant: a, category: gpu, as: gpu}}
  - {at: 1s, acquire: {pool: p, tenant: b, category: both, max_wait: 1m, as: both}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, category: bulk}, expect: {shed: 1}}
  - {at: 5s, acquire: {pool: p, tenant: c, category: cpu, as: cpu}, expect: {granted: 1}}
  - {release: {permit: gpu}}
  - {at: 8s, acquire: {pool: p, tenant: a, category: gpu}, expect: {shed: 1}}
  - {at: 10s, acquire: {pool: p, tenant: a, category: other}, expect: {shed: 1}}
  - {acquire: {pool: p, tenant: a, category: gpu}, expect: {granted: 1}}
- name: of the jobs that wait for one account, only the first keeps its host
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      lanes: [{name: high}, {name: low}]
      categories: {urgent: high, bulk: low}
      buckets:
      - {name: host, scope: KEY, key: host, capacity: 1, concurrent: true}
      - {name: account, scope: KEY, key: account, capacity: 1, concurrent: true}
  steps:
  - {acquire: {pool: p, tenant: t, category: urgent, keys: {account: busy}}}
  - {at: 1s, acquire: {pool: p, tenant: t, category: urgent, keys: {account: busy, host: "h{n}"}, max_wait: 1m}, times: 2, expect: {waiting: 2}}
  - {acquire: {pool: p, tenant: t, category: bulk, keys: {host: h1}}, expect: {reason: KEY_CAP}}
  - {acquire: {pool: p, tenant: t, category: bulk, keys: {host: h2}}, expect: {granted: 1}}
  - {acquire: {pool: p, tenant: t, category: urgent, keys: {host: h1}}, expect: {granted: 1}}
- name: a job that waits for a full job type leaves its tenant's slot to its own lane
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      tenants: {defaults: {max_active: 1}}
      lanes: [{name: high}, {name: low}]
      categories: {report: high, mail: high, bulk: low}
      buckets: [{name: reports, scope: POOL, capacity: 1, concurrent: true, categories: [report]}]
  steps:
  - {acquire: {pool: p, tenant: a, category: report}}
  - {at: 1s, acquire: {pool: p, tenant: b, category: report, max_wait: 1m}, expect: {waiting: 1}}
  - repeat: 3
    steps:
    - {acquire: {pool: p, tenant: b, category: mail, as: "m{i}"}, expect: {granted: 1}}
    - {release: {permit: "m{i}"}}
    - {acquire: {pool: p, tenant: b, category: bulk}, expect: {reason: TENANT_CAP}}
- name: a job behind its tenant's large one is told which limit holds it
  steps:
  - {acquire: {pool: p, tenant: a, category: job}}
  - {at: 10m, schedule: {pool: p, tenant: b, category: job, key: large, cost: 4}}
  - {schedule: {pool: p, tenant: b, category: job, key: small}}
  - {next_due: {pool: p, max_items: 9}, expect: {keys: []}}
  - {explain: {pool: p, tenant: b, key: small}, expect: {reason: POOL_CAP, blocking: [gpus]}}
- name: work that stepped aside for one bucket does not hide work that did for another
  policy:
    pools:
    - name: p
      permit_ttl: 1h
      lanes: [{name: high}, {name: low}]
      categories: {urgent: high, bulk: low}
      buckets:
      - {name: gpus, scope: POOL, capacity: 8, concurrent: true, meter: gpu}
      - {name: memory, scope: POOL, capacity: 64, concurrent: true, meter: gb}
  steps:
  - {acquire: {pool: p, tenant: a, category: urgent, costs: {gpu: 1, gb: 1}}}
  - {acquire: {pool: p, tenant: a, category: urgent, costs: {gpu: 1, gb: 40}, as: long}}
  - {at: 601s, acquire: {pool: p, tenant: b, category: urgent, costs: {gpu: 1, gb: 32}, max_wait: 1m, as: b}, expect: {waiting: 1}}
  - {acquire: {pool: p, tenant: c, category: urgent, costs: {gpu: 8, gb: 1}, max_wait: 1m}, expect: {waiting: 1}}
  - {restore: {}}
  - {acquire: {pool: p, tenant: d, category: bulk, costs: {gpu: 0, gb: 5}}, expect: {shed: 1}}
  - {release: {permit: long}, expect: {grants: [b]}}
