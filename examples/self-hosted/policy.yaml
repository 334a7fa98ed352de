# For admitd proxy --provider openai, in front of your own model servers.
# So that one that hangs does not keep the slots, list each in the proxy's targets like this:
# {url: "http://replica:8080", self_hosted: true, max_calls: 64, idle_timeout: 2m}
# Several targets need fixed slots: set --slots to the sum of their max_calls, including a fallback's.
pools:
- name: self-hosted
  fairness: {unit: TIME}  # tenants share slot time, by weight
  usage: {by: [model]}  # for admitctl usage; add user to tell a tenant's users apart
  max_active: 1000
  buckets:
  # The limit starts at min, so raise that to what the servers can surely run at once.
  # For servers that queue, start the proxy with --first-byte-target.
  - {name: slots, scope: POOL, concurrent: true, charge: PERMIT, capacity: 1000, adaptive: {min: 2}}
  lanes: [{name: interactive}, {name: batch}]
  categories: {interactive: interactive, batch: batch}
  tenants:
    defaults: {lane: interactive}  # for a request without a category
    # To give a tenant a larger share, or to make all its work batch work:
    # overrides:
    # - {id: acme, weight: 3}
    # - {id: evals, lane: batch}
