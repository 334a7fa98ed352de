pools:
- name: email  # the jobs; its limits and weights count emails
  fairness: {unit: COST}
  lanes:
  - {name: urgent, retry: {max_attempts: 100, max: 10s}}  # a failed login code is retried within seconds
  - {name: bulk}
  categories: {login-code: urgent, notification: bulk}
  buckets:
  - {name: emails, scope: TENANT, capacity: 100, refill: 5, period: 1s, categories: [notification]}
  tenants:
    default_plan: free
    plans:
      free: {weight: 1}  # 5 emails a second
      pro: {weight: 1, buckets: {emails: {capacity: 1000, refill: 1000}}}
      business: {weight: 3, buckets: {emails: {capacity: 1000, refill: 1000}}}
- name: calls  # the provider's limits; they count calls
  max_active: 10
  fairness: {unit: GRANT}
  tenants: {defaults: {max_active: 10}}  # all workers are one tenant here, so keep both numbers equal
  buckets:
  # 10 calls a second, with a margin for network delays.
  - {name: provider, scope: POOL, capacity: 10, period: 1100ms, sliding: true, charge: PERMIT}
  # Login codes get at most 3 of them, so that they fill their calls too.
  - {name: codes, scope: POOL, capacity: 1, refill: 3, period: 1s, categories: [login-code]}
  lanes: [{name: urgent}, {name: bulk, leave_slots: 4, leave_tokens: {provider: 1}}]
  categories: {login-code: urgent, notification: bulk}
