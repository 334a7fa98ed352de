# 5:15: pools[1].max_active: expected a whole number, got "a"
pools:
- {name: &first a}
- name: b
  max_active: *first
