# A worker that takes another job in place of a blocked one comes back for it, so its tokens stay set aside.
policy:
  pools:
  - name: shared
    permit_ttl: 1h
    lanes: [{name: high}, {name: low}]
    categories: {urgent: high}
    buckets: [{name: gpus, scope: POOL, capacity: 8, concurrent: true, meter: gpu}]
  - name: own
    permit_ttl: 1h
    lanes: [{name: high}, {name: low}]
    categories: {urgent: high}
    buckets: [{name: gpus, scope: TENANT, capacity: 8, concurrent: true, meter: gpu}]
tests:
- name: a large job gathers a POOL bucket while its worker is busy
  steps:
  - {acquire: {pool: shared, tenant: a, costs: {gpu: 2}, as: small}, expect: {granted: 1}}
  - {schedule: {pool: shared, tenant: a, key: large, category: urgent, costs: {gpu: 8}}}
  - {schedule: {pool: shared, tenant: b, key: "k{n}", costs: {gpu: 0}}, times: 5}
  - repeat: 2
    steps:
    - {at: +30s, next_due: {pool: shared, max_items: 1}, expect: {claims: {b: 1}}}
  - {restore: {}}
  - {at: +20s, release: {permit: small}}
  - {acquire: {pool: shared, tenant: a, costs: {gpu: 2}}, expect: {shed: 1}}
  - {at: +10s, next_due: {pool: shared, max_items: 1}, expect: {claims: {a: 1}}}

- name: a large job gathers a TENANT bucket while its worker is busy
  steps:
  - {acquire: {pool: own, tenant: a, costs: {gpu: 2}, as: small}, expect: {granted: 1}}
  - {schedule: {pool: own, tenant: a, key: large, category: urgent, costs: {gpu: 8}}}
  - {schedule: {pool: own, tenant: b, key: "k{n}", costs: {gpu: 0}}, times: 5}
  - repeat: 2
    steps:
    - {at: +30s, next_due: {pool: own, max_items: 1}, expect: {claims: {b: 1}}}
  - {restore: {}}
  - {at: +20s, release: {permit: small}}
  - {acquire: {pool: own, tenant: a, costs: {gpu: 2}}, expect: {shed: 1}}
  - {at: +10s, next_due: {pool: own, max_items: 1}, expect: {claims: {a: 1}}}

- name: nothing is kept for workers that stay busy for over a minute
  steps:
  - {acquire: {pool: shared, tenant: a, costs: {gpu: 2}, as: small}, expect: {granted: 1}}
  - {schedule: {pool: shared, tenant: a, key: large, category: urgent, costs: {gpu: 8}}}
  - {schedule: {pool: shared, tenant: b, key: "k{n}", costs: {gpu: 0}}, times: 5}
  - repeat: 2
    steps:
    - {at: +61s, next_due: {pool: shared, max_items: 1}, expect: {claims: {b: 1}}}
  - {restore: {}}
  - {at: +20s, release: {permit: small}}
  - {acquire: {pool: shared, tenant: a, costs: {gpu: 2}}, expect: {granted: 1}}
