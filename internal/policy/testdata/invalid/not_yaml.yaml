# 4:21: not valid YAML: did not find expected ',' or '}'
pools:
- name: email
  buckets: [{name: b]
  lanes: []
