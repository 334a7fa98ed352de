# Sample policy, applied on the first start unless --policy-file is set.
# Replace it: admitctl policy apply FILE
pools:
- name: email
  max_active: 40
  permit_ttl: 30s
  fairness: {unit: GRANT}
  buckets:
  # The provider allows 10 calls in any second.
  - {name: provider, scope: POOL, capacity: 10, period: 1s, sliding: true, charge: PERMIT}
  # By default, each tenant gets a sustained 5 per second.
  - {name: fair-use, scope: TENANT, capacity: 20, refill: 5, period: 1s}
  lanes:
  - name: transactional
    # account_throttling: true  # after a 429, a job is first when the pause ends
  - name: marketing
    leave_slots: 8
    leave_tokens: {provider: 2}
    tenant_cycle_limit: 10
  categories: {otp: transactional, product: transactional, newsletter: marketing}
  tenants:
    # A campaign leaves room for its own tenant's login codes.
    defaults: {weight: 1, max_active: 20, lane_max_active: {marketing: 16}}
    overrides:
    - {id: acme, weight: 4, max_active: 30, lane_max_active: {marketing: 24}, buckets: {fair-use: {capacity: 100, refill: 50}}}
    # One permit at a time, to demonstrate a shed response.
    - {id: trial, max_active: 1}
