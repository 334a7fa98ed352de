pools:
- name: webhooks
  max_active: 400  # deliveries at once, over all workers
  fairness: {unit: TIME}  # tenants share the workers' time
  tenants:
    defaults: {max_active: 200}
  buckets:
  # Schedule with route: ID and keys: {endpoint: ID}. An endpoint's limit grows with successes.
  # Report a timeout, a refused connection or a 5xx as FAILED with overloaded, and only a 429 as THROTTLED.
  - {name: per-endpoint, scope: KEY, key: endpoint, concurrent: true, charge: PERMIT, capacity: 50, adaptive: {min: 1}}
  retry: {max_attempts: 12, base: 30s, max: 6h}
  max_pause: 15m  # the longest Retry-After that a receiver can ask for
  stop_at_dead_letter: false  # ordered deliveries continue after one that failed permanently
  max_hold: 1m  # a delivery that runs for longer is asked to stop
  events: {}  # for paused endpoints and dead letters
