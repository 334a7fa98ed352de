# Four tenants exceed the rate limit. One pool decides every request; the other
# uses eight sidecars, which crash while holding leased tokens.
duration: 30s
seed: 1
streams:
- {name: asked, pool: direct, tenants: {prefix: t, count: 4}, arrivals: {poisson: {rate: 200}}}
- {name: leased, pool: shared, tenants: {prefix: t, count: 4}, arrivals: {poisson: {rate: 200}}}
workers:
- {name: proxies, pool: direct, kind: sidecar, count: 8, streams: [asked]}
- {name: sidecars, pool: shared, kind: sidecar, count: 8, streams: [leased], tokens: 20, crash: {at: 15s}}
expect:
- bucket_bound: true
- bucket_use: {pool: direct, bucket: rate, at_least: 0.99}
- bucket_use: {pool: shared, bucket: rate, at_least: 0.98}
