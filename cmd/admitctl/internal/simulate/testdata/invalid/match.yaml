duration: 1h
streams:
- {name: a, pool: email, tenant: x, arrivals: {constant: {rate: 1000}}}
- {name: b, pool: other, tenant: x, deadline_in: 1s, arrivals: {constant: {rate: 1}}}
- {name: c, pool: email, tenant: x, keys: {}, deadline_in: 1s, deadline_at: 2030-01-01T00:00:00Z, arrivals: {constant: {rate: 1}}}
workers:
- {name: a, pool: email, kind: acquire, streams: [a, b]}
- {name: b, pool: email, kind: acquire, streams: [a]}
- {name: c, pool: email, kind: long_poll, count: 1}
