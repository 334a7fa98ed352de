duration: 0s
sead: 1
streams:
- {name: a, tenant: x}
- {name: a, pool: mail, tenant: x, arrivals: {constant: {rate: 1}}}
- {name: b, pool: email, arrivals: {burst: {at: 1s}}, category: nws}
- {name: c d, pool: email, tenant: "", arrivals: {poisson: {rate: 0}}, cost: 0, routes: many}
- {name: d, pool: other, tenants: {prefix: t, count: 0, from: 1}, arrivals: {zipf: {rate: 1, exponent: -1}, burst: {count: 1}}}
- {name: e, pool: other, tenants: [a, b c], arrivals: {constant: {rate: 1, from: 2s, until: 1s}}, work: {range: [2s, 1s]}}
- {name: f, pool: other, tenant: a, arrivals: {constant: {rate: 1}}, work: {range: [2s]}, failure_rate: 2, throttle: {rate: 1, after: 1s, bucket: typo}}
- {name: g, pool: other, tenant: a, arrivals: {uniform: {rate: 1}}, work: {exponential: soon}}
- many
workers: none
