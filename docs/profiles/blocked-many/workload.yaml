# 990 tenants hold their one permit throughout and have work waiting behind it.
# Ten others start at 10s and must lose no throughput to them.
duration: 40s
seed: 1
streams:
- {name: holders, tenants: {prefix: capped, count: 990}, arrivals: {burst: {count: 1, at: 0s}}, work: 1h}
- {name: backlog, tenants: {prefix: capped, count: 990}, arrivals: {burst: {count: 20, at: 8s}}, work: 100ms}
- {name: free, tenants: {prefix: free, count: 10}, arrivals: {burst: {count: 1000, at: 10s}}, work: {range: [50ms, 150ms]}}
workers:
- {name: holders, kind: acquire, streams: [holders]}
- {name: workers, kind: long_poll, count: 20, max_items: 5, start: 11s}
expect:
- hindered_by: {streams: [holders, backlog], at_most: 0}
- grants: {stream: backlog, between: [0, 0]}
- grants: {stream: holders, between: [990, 990]}
- grants_apart: {stream: free, at_most: 1}
- fair_bound: true
- idle_slot_time: {at_most: 0s}
