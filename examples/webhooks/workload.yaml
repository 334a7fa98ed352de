# One tenant has 5,000 endpoints, and each gets a delivery every 100 seconds on average.
# No endpoint is known to be dead at the start, so the first minutes are the worst.
duration: 30m
streams:
- name: healthy
  tenant: acme
  keys: {endpoint: {prefix: healthy, count: 3400}}
  routes: 3400
  random_keys: true
  arrivals: {poisson: {rate: 34}}
  work: {exponential: 200ms}
- name: hanging  # FAILED with overloaded, after the worker's timeout
  tenant: acme
  keys: {endpoint: {prefix: hanging, count: 1000}}
  routes: 1000
  random_keys: true
  arrivals: {poisson: {rate: 10}}
  outage: {fails_after: 10s}
- name: refusing  # the same at once: a refused connection or a 5xx
  tenant: acme
  keys: {endpoint: {prefix: refusing, count: 250}}
  routes: 250
  random_keys: true
  arrivals: {poisson: {rate: 2.5}}
  outage: {fails_after: 20ms}
- name: flapping  # hangs for one minute in three
  tenant: acme
  keys: {endpoint: {prefix: flapping, count: 250}}
  routes: 250
  random_keys: true
  arrivals: {poisson: {rate: 2.5}}
  work: {exponential: 200ms}
  outage: {fails_after: 10s, lasts: 1m, every: 3m}
- name: busy  # THROTTLED: half of its responses are 429
  tenant: acme
  keys: {endpoint: {prefix: busy, count: 100}}
  routes: 100
  random_keys: true
  arrivals: {poisson: {rate: 1}}
  work: {exponential: 200ms}
  throttle: {rate: 0.5, retry_after: 30s}
workers:
- {name: worker, kind: long_poll, count: 1, max_items: 400}
expect:
- wait_p99: {stream: healthy, at_most: 5s}
- granted: {stream: healthy, at_least: 0.99}
- given_up: {at_most: 0}
