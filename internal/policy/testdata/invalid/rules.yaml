# 25:15: pools[0].max_active: expected 1 to 2147483648, got "0"
# 26:15: pools[0].permit_ttl: expected a duration from 1s to 24h, got "25h"
# 29:12: pools[0].buckets[1].name: expected each name once, found "resend" again
# 29:45: pools[0].buckets[1].capacity: expected 1 to 9007199254740992, got "0"
# 29:68: pools[0].buckets[1].period: expected a duration from 1ms to 8784h, got "0s"
# 30:5: pools[0].buckets[2].scope: expected POOL, TENANT or KEY
# 30:5: pools[0].buckets[2].capacity: missing: add the most tokens that the bucket holds, such as capacity: 100
# 30:5: pools[0].buckets[2].refill: missing: add the tokens gained in each period, such as refill: 100; or use window: DAY for a quota, or concurrent: true to limit calls at once
# 30:5: pools[0].buckets[2].period: missing: add the time span of the rate, such as period: 1m
# 33:46: pools[0].lanes[1].leave_tokens[resend]: expected 0 to capacity - 1, which is 9
# 33:80: pools[0].lanes[1].tenant_cycle_limit: expected 1 to 1000, got "2000"
# 34:21: pools[0].categories[otp]: expected the name of a lane of this pool, found "urgent"
# 34:36: pools[0].categories[a b]: expected a category of 1 to 128 characters from A-Z a-z 0-9 . _ : / -
# 36:20: pools[0].tenants.defaults.id: expected no id: defaults apply to all tenants, got "all"
# 36:33: pools[0].tenants.defaults.weight: expected 1 to 1000000, got "0"
# 37:46: pools[0].tenants.overrides[0].preferred_active: expected 0 to 4, got "5"
# 37:70: pools[0].tenants.overrides[1].id: expected each name once, found "acme" again
# 38:26: pools[0].retry.max: expected at least base, which is 2s, got "1s"
# 39:9: pools[1].name: expected each name once, found "email" again
# 40:3: pools[2].name: expected 1 to 64 characters from A-Z a-z 0-9 . _ -
# 40:14: pools[2].max_pause: expected a duration from 1s to 24h, got "100000000h"

pools:
- name: email
  max_active: 0
  permit_ttl: 25h
  buckets:
  - {name: resend, scope: POOL, capacity: 10, refill: 10, period: 1s}
  - {name: resend, scope: TENANT, capacity: 0, refill: 10, period: 0s}
  - {name: fair}
  lanes:
  - {name: transactional}
  - {name: marketing, leave_tokens: {resend: 10, fair: 1}, tenant_cycle_limit: 2000}
  categories: {otp: urgent, "a b": transactional}
  tenants:
    defaults: {id: all, weight: 0}
    overrides: [{id: acme, preferred_active: 5, max_active: 4}, {id: acme}]
  retry: {base: 2s, max: 1s}
- name: email
- max_pause: 100000000h
