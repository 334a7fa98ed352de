pools:
- name: email
  max_active: 10  # calls at once
  permit_ttl: 7s  # a killed worker's calls end this soon
  fairness: {unit: COST}  # weights count emails
  buckets:
  # 10 calls a second, with a margin for network delays.
  - {name: provider, scope: POOL, capacity: 10, period: 1100ms, sliding: true, charge: PERMIT}
  # Each tenant's emails, except for login codes.
  - {name: emails, scope: TENANT, capacity: 100, period: 20s, sliding: true, categories: [notification, newsletter]}
  # All of a tenant's jobs. It is twice as large, so that a campaign leaves room for login codes.
  - {name: all, scope: TENANT, capacity: 200, period: 20s, sliding: true}
  lanes:
  - name: urgent
    batch: {size: 100, linger: 1s, shared: true}
    retry: {max_attempts: 100, base: 500ms, max: 5s}
    account_throttling: true  # after a 429, login codes are first when the pause ends
  - name: bulk
    batch: {size: 100, linger: 1s, shared: true}
    leave_slots: 4  # for login codes
    min_share: 20  # percent of the calls, during a flood of login codes
  categories: {login-code: urgent, notification: bulk, newsletter: bulk}
  tenants:
    default_plan: free
    plans:
      free: {weight: 1}  # 5 emails a second
      pro: {weight: 1, buckets: {emails: {capacity: 20000}, all: {capacity: 40000}}}
      business: {weight: 3, buckets: {emails: {capacity: 20000}, all: {capacity: 40000}}}
