pools:
# The workers' pool. Its limits match those of nginx in load_test.go.
- name: email
  max_active: 10
  permit_ttl: 90s
  buckets: [{name: provider, scope: POOL, capacity: 10, refill: 50, period: 1s}]
# For individual CLI and Go client calls.
- name: calls
  permit_ttl: 1h
# Holds entries and a permit that must survive every step.
- name: stored
  permit_ttl: 1h
