# 6:19: pools[0].tenants.default_plan: is empty; name a plan, or leave the key out
# 7:31: pools[0].tenants.overrides[0].plan: is empty; name a plan, or leave the key out
pools:
- name: api
  tenants:
    default_plan: ""
    overrides: [{id: a, plan: ""}]
