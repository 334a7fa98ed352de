duration: 1s
streams:
- {name: a, pool: email, tenant: x, arrivals: {constant: {rate: 1}}}
workers:
- {name: a, pool: email, kind: longpoll}
- {name: b, pool: email, kind: poll}
- {name: c, pool: email, kind: wait, count: 0, streams: [b]}
- {name: d, pool: email, kind: long_poll, count: 1, interval: 1s, lanes: [hihg], max_items: 2000}
- {name: e, kind: acquire, max_wait: 1s, crash: {restart: 1s}}
- {name: f, pool: email, kind: acquire, ttl: 1ms, crash: {rate: 1.5}}
- {count: 1}
- poll
- {name: h, pool: email, kind: sidecar, streams: [a], ttl: 5s}
- {name: i, pool: email, kind: sidecar, count: 2, streams: [a], tokens: -1, crash: {rate: 0.5}}
