# A borrower holds every slot when the owners come back, one every five seconds.
# There is no preemption: released slots go to entitled tenants first.
duration: 60s
seed: 1
streams:
- {name: lent, tenant: borrower, arrivals: {burst: {count: 20000, at: 0s}}, work: {range: [2s, 6s]}}
- {name: own1, tenant: owner1, arrivals: {burst: {count: 1000, at: 5s}}, work: {range: [1s, 3s]}}
- {name: own2, tenant: owner2, arrivals: {burst: {count: 1000, at: 10s}}, work: {range: [1s, 3s]}}
- {name: own3, tenant: owner3, arrivals: {burst: {count: 1000, at: 15s}}, work: {range: [1s, 3s]}}
- {name: own4, tenant: owner4, arrivals: {burst: {count: 1000, at: 20s}}, work: {range: [1s, 3s]}}
- {name: own5, tenant: owner5, arrivals: {burst: {count: 1000, at: 25s}}, work: {range: [1s, 3s]}}
- {name: own6, tenant: owner6, arrivals: {burst: {count: 1000, at: 30s}}, work: {range: [1s, 3s]}}
- {name: own7, tenant: owner7, arrivals: {burst: {count: 1000, at: 35s}}, work: {range: [1s, 3s]}}
- {name: own8, tenant: owner8, arrivals: {burst: {count: 1000, at: 40s}}, work: {range: [1s, 3s]}}
workers:
- {name: workers, kind: long_poll, count: 20, max_items: 10}
expect:
- entitled_first: true
- reclaim_bound: true
- grants: {tenant: owner1, at_least: 200}
- idle_slot_time: {at_most: 0s}
