# 10:15: pools[0].max_active: expected a whole number, got "lots"
# 11:15: pools[0].permit_ttl: expected a duration such as 30s or 1h30m, got "30"
# 12:30: pools[0].buckets[0].scope: expected POOL, TENANT or KEY, got "GLOBAL"
# 12:48: pools[0].buckets[0].capacity: expected a whole number, got "1.5"
# 12:63: pools[0].buckets[0].one_shot: expected true or false, got "yep"
# 13:44: pools[0].lanes[0].leave_tokens[resend]: expected a whole number, got "two"
# 14:25: pools[0].retry.max_attempts: expected a whole number, got "3000000000"
pools:
- name: email
  max_active: lots
  permit_ttl: 30
  buckets: [{name: b, scope: GLOBAL, capacity: 1.5, one_shot: yep}]
  lanes: [{name: l, leave_tokens: {resend: two}}]
  retry: {max_attempts: 3000000000}
