# 5:3: expected a policy, in the test or for the whole file
# 5:20: expected at least one step
# 6:3: expected steps
tests:
- {name: a, steps: []}
- name: b
  policy: {pools: []}
