# A fleet crashes with 10,000 jobs in flight and is replaced.
duration: 70s
seed: 1
streams:
- {name: work, tenants: {prefix: t, count: 10}, arrivals: {burst: {count: 1000, at: 0s}}, work: 16s}
workers:
- {name: fleet, kind: long_poll, count: 100, max_items: 100, crash: {at: 15500ms, restart: 5s}}
expect:
- lost: {between: [10000, 10000]}
- recovery_max: {at_most: 31100ms} # TTL, one backoff, and the sweeps
- left: {at_most: 0}               # every job completes
- idle_slot_time: {at_most: 0s}
