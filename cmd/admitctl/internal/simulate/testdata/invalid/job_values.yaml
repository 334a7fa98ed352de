duration: 1m
streams:
- {name: a, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, lock_key: a b, max_hold: 10ms}
- {name: b, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, lock_key: {prefix: k}, max_attempts: 0}
- {name: c, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, lock_key: [], ordered: strictly}
workers:
- {name: w, pool: llm, kind: long_poll, count: 1}
