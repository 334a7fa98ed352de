targets:
- url: http://127.0.0.1:8080
  self_hosted: true  # nobody bills its calls
  max_calls: 64      # the most that it gets at once
  idle_timeout: 2m   # a call that gets no data for this long fails, and frees its slot
provider: openai
first_byte_target: 1s
max_wait: 10m
tenant_header: X-Tenant
category_header: X-Priority
policy_file: policy.yaml
pool: self-hosted
data: data
