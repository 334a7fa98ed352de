# 8:9: pools[0].name: expected a string, got a list
# 9:12: pools[0].buckets: expected a list, got a mapping
# 10:11: pools[0].lanes[0]: expected a mapping with name, leave_slots, leave_tokens, tenant_cycle_limit, yield, batch, account_throttling, retry, min_share, got "transactional"
# 11:15: pools[0].categories: expected a mapping, got a list
# 12:14: pools[0].max_pause: expected a duration such as 30s or 1h30m, got a mapping
# 13:3: pools[1]: expected a mapping with name, max_active, permit_ttl, buckets, lanes, categories, tenants, retry, max_pause, limits, cadences, lock_max_active, done_retention, enforcement, dead_retention, envoy, fairness, events, max_hold, usage, finished_jobs, job_url, stop_at_dead_letter, worker_categories, got nothing
pools:
- name: [email]
  buckets: {name: b}
  lanes: [transactional]
  categories: [otp]
  max_pause: {seconds: 3}
- ~
