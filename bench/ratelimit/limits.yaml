# The limits of the pool edge in admitd/policy.yaml.
domain: edge
descriptors:
- key: generic_key
  value: site
  rate_limit: {unit: hour, requests_per_unit: 1000000000}
- key: remote_address
  rate_limit: {unit: hour, requests_per_unit: 1000000000}
- key: second
  rate_limit: {unit: second, requests_per_unit: 100}
- key: hour
  rate_limit: {unit: hour, requests_per_unit: 500}
- key: generic_key
  value: leased
  rate_limit: {unit: hour, requests_per_unit: 1000000000}
- key: leased_address
  rate_limit: {unit: hour, requests_per_unit: 1000000000}
