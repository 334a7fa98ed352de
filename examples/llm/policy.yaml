# For admitd proxy --provider openai. Each refill is a limit of the account.
pools:
- name: openai
  fairness: {unit: COST}  # tenants share tokens, by weight
  usage: {by: [model], meters: [cache_write, unpriced]}  # for admitctl usage; by: [model, user] tells a tenant's users apart
  buckets:
  # A burst is one second of requests and 90% of the tokens, which leaves room for estimates that are too low.
  - {name: requests, scope: POOL, capacity: 8, refill: 500, period: 1m, charge: PERMIT}
  - {name: tokens, scope: POOL, capacity: 180000, refill: 200000, period: 1m, meter: tokens}
  # To give a tenant a larger share:
  # tenants:
  #   overrides:
  #   - {id: acme, weight: 3}
