# A shop sends 30,000 newsletters at once, while a bank, and the shop itself, send
# login codes.
duration: 30s
seed: 1
streams:
- {name: blast, tenant: shop, category: newsletter, arrivals: {burst: {count: 30000, at: 1s}}, work: 100ms}
- {name: logins, tenant: bank, category: otp, arrivals: {poisson: {rate: 40}}, work: 100ms}
- {name: own-logins, tenant: shop, category: otp, arrivals: {poisson: {rate: 10}}, work: 100ms}
workers:
- {name: senders, kind: long_poll, count: 20, max_items: 2}
expect:
- wait_p99: {lane: transactional, at_most: 10ms} # newsletters delay no login codes
- wait_p99: {stream: own-logins, at_most: 10ms}  # including the shop's own
- left: {lane: transactional, at_most: 20}       # only in-flight jobs remain
- bucket_use: {bucket: provider, at_least: 0.97} # marketing uses the spare tokens
- grants: {lane: marketing, at_least: 4200}
- idle_slot_time: {at_most: 0s}
