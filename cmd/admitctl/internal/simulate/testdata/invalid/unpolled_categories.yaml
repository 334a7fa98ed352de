duration: 1s
streams:
- {name: a, pool: email, tenant: x, category: otp, arrivals: {constant: {rate: 1}}}
- {name: b, pool: email, tenant: x, category: news, arrivals: {constant: {rate: 1}}}
- {name: c, pool: email, tenant: x, arrivals: {constant: {rate: 1}}}
workers:
- {name: a, pool: email, kind: long_poll, count: 1, categories: [otp]}
