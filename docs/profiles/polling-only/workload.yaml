# Workers poll once a second. Fairness matches long polling, but slots are
# unused between polls.
duration: 60s
seed: 1
streams:
- {name: work, tenants: {prefix: t, count: 10}, arrivals: {burst: {count: 1000, at: 0s}}, work: {range: [200ms, 800ms]}}
workers:
- {name: workers, kind: poll, interval: 1s, count: 10, max_items: 4}
expect:
- fair_bound: true
- jain: {at_least: 0.999}
- share: {tenant: t1, between: [0.245, 0.255]} # 3 of 12
- idle_slot_time: {at_most: 0s}
- unasked_slot_time: {between: [1000s, 1300s]} # about half of 40 slots times 60s
