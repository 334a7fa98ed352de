pools:
- name: email
  max_active: 10  # calls at once
  tenants: {defaults: {max_active: 8}}
  buckets:
  # 10 calls a second, with a margin for network delays. A batch counts as one call.
  - {name: provider, scope: POOL, capacity: 10, period: 1100ms, sliding: true, charge: PERMIT}
  lanes:
  - name: urgent
    account_throttling: true  # after a 429, a login code is first when the pause ends
  - name: bulk
    batch: {size: 100, linger: 1s}
    leave_slots: 4  # for login codes
    leave_tokens: {provider: 1}
  categories: {login-code: urgent, newsletter: bulk}
  limits: {entries_per_tenant: 2000000, dedupe_keys: 2000000}
