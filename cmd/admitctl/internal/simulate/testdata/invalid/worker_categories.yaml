duration: 1s
streams:
- {name: a, pool: email, tenant: x, category: otp, arrivals: {constant: {rate: 1}}}
workers:
- {name: a, pool: email, kind: long_poll, count: 1, categories: [opt]}
- {name: b, pool: email, kind: long_poll, count: 1, categories: [news]}
- {name: c, pool: email, kind: long_poll, count: 1, categories: [otp], lanes: [low]}
