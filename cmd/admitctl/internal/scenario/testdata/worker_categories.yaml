# Workers that ask for some categories only.
policy:
  pools:
  - name: p
    lanes: [{name: high}, {name: low}]
    categories: {export: low, email: low, report: low}
    worker_categories: [export, email]
    tenants: {defaults: {max_active: 3}}
tests:
- name: a poll gets only the jobs of its categories
  steps:
  - {schedule: {pool: p, tenant: a, key: plain}}
  - {schedule: {pool: p, tenant: b, key: report, category: report}}
  - {schedule: {pool: p, tenant: a, key: export, category: export}}
  - {schedule: {pool: p, tenant: a, key: email, category: email}}
  - {next_due: {pool: p, categories: [email], max_items: 9}, expect: {keys: [email]}}
  - {restore: {}}
  - {next_due: {pool: p, categories: [email, export], max_items: 9}, expect: {keys: [export]}}
  - {next_due: {pool: p, max_items: 9}, expect: {claims: {a: 1, b: 1}}}

- name: a tenant has one cap for all kinds, and a kind without workers keeps none of it
  steps:
  - {schedule: {pool: p, tenant: a, key: "email{n}", category: email}, times: 5}
  - {schedule: {pool: p, tenant: a, key: "export{n}", category: export}, times: 5}
  - {next_due: {pool: p, categories: [export], max_items: 9}, expect: {claims: {a: 3}}}
  - {next_due: {pool: p, categories: [email], max_items: 9}, expect: {claims: {}}}

- name: a poll cannot ask for other categories, or leave out their lane
  steps:
  - {next_due: {pool: p, categories: [report]}, expect: {error: INVALID_FIELD}}
  - {next_due: {pool: p, categories: [emial]}, expect: {error: INVALID_FIELD}}
  - {next_due: {pool: p, categories: [email], lanes: [high]}, expect: {error: INVALID_FIELD}}

- name: a policy that strands a kind's workers must be forced
  steps:
  - {schedule: {pool: p, tenant: a, key: "email{n}", category: email}, times: 2}
  - policy: {pools: [{name: p, lanes: [{name: high}, {name: low}], categories: {export: low, email: low}, worker_categories: [export]}]}
    expect: {error: IN_USE}
  - {next_due: {pool: p, categories: [email]}, expect: {keys: [email1]}}
  - policy: {pools: [{name: p, lanes: [{name: high}, {name: low}], categories: {export: low, email: low}, worker_categories: [export]}]}
    force: true
  - {next_due: {pool: p, categories: [email]}, expect: {error: INVALID_FIELD}}
  - {next_due: {pool: p}, expect: {keys: [email2]}}

- name: workers can ask for the jobs that were scheduled before their category was listed
  steps:
  - {schedule: {pool: p, tenant: a, key: plain}}
  - {schedule: {pool: p, tenant: a, key: report, category: report}}
  - policy: {pools: [{name: p, lanes: [{name: high}, {name: low}], categories: {export: low, email: low, report: low}, worker_categories: [export, email, report]}]}
  - {next_due: {pool: p, categories: [report], max_items: 9}, expect: {keys: [report]}}

- name: a batch has only the jobs of the poll's categories
  policy:
    pools:
    - {name: p, max_active: 1, lanes: [{name: l, batch: {size: 4}}], categories: {export: l, email: l}, worker_categories: [export, email]}
    - {name: q, max_active: 1, lanes: [{name: l, batch: {size: 4, shared: true}}], categories: {export: l, email: l}, worker_categories: [export, email]}
  steps:
  - {schedule: {pool: p, tenant: a, key: "export{n}", category: export}, times: 2}
  - {schedule: {pool: p, tenant: a, key: "email{n}", category: email}, times: 2}
  - {next_due: {pool: p, categories: [email], batch: true, max_items: 9}, expect: {keys: [email1, email2]}}
  - {schedule: {pool: q, tenant: "t{n}", key: "export{n}", category: export}, times: 2}
  - {schedule: {pool: q, tenant: "t{n}", key: "email{n}", category: email}, times: 2}
  - {next_due: {pool: q, categories: [email], batch: true, max_items: 9}, expect: {keys: [email1, email2]}}
