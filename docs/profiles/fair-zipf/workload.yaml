# 1000 tenants overload the pool with Zipf-distributed demand. A few are always
# backlogged; most are intermittent.
duration: 20s
seed: 1
streams:
- name: work
  tenants: {prefix: t, count: 1000}
  arrivals: {zipf: {rate: 1500, exponent: 1.1}}
  work: {exponential: 100ms}
workers:
- {name: workers, kind: long_poll, count: 10, max_items: 5}
expect:
- fair_bound: true # |S_i/w_i - S_j/w_j| <= 1/w_i + 1/w_j while both contend
- jain: {at_least: 0.99}
- idle_slot_time: {at_most: 0s}
- grants: {at_least: 9500}
