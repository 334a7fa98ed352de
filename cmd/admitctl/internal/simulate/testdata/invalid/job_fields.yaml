duration: 1m
streams:
- {name: a, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, ordered: true}
- {name: b, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, lock_key: k, ordered: true, max_attempts: 2}
- {name: c, pool: llm, tenant: x, arrivals: {constant: {rate: 1}}, lock_key: k, max_hold: 5s}
workers:
- {name: w, pool: llm, kind: long_poll, count: 1}
- {name: v, pool: llm, kind: acquire, streams: [b]}
- {name: s, pool: llm, kind: sidecar, count: 1, streams: [c]}
