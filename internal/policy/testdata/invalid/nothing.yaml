# 6:8: pools[0].name: expected a string, got nothing
# 7:15: pools[0].max_active: expected a whole number, got nothing
# 8:11: pools[0].tenants: expected a mapping with defaults, overrides, unknown, plans, default_plan, got nothing
pools:
-
  name:
  max_active: ~
  tenants:
