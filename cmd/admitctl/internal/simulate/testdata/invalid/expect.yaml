duration: 1s
streams:
- {name: a, pool: email, tenants: {prefix: t, count: 2001}, arrivals: {constant: {rate: 1}}}
workers:
- {name: c, pool: email, kind: long_poll, count: 1}
expect:
- wait_p99: {lane: middle, at_most: 1}
- wait_p90: {at_most: 1s}
- grants: {tenant: t3000, at_least: -1}
- grants: {stream: b, between: [1]}
- share: {tenant: t1}
- jain: {tenant: t1, at_least: 2}
- fair_bound: false
- bucket_use: {at_least: 1}
- hindered_by: {streams: [c], at_most: 0}
- sheds: {reason: TOO_MUCH, at_most: 0}
- {left: {at_most: 0}, lost: {at_most: 0}}
- nothing
- reclaim_bound: yep
- yield_switches: 3
