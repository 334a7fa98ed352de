# 10:16: expected a whole number from 1 to 1000, got "1001"
# 12:23: expected a whole number from 1 to 100, got "200"
#: Groups within groups multiply: no step runs more than a million times.
policy: {pools: [{name: email}]}
tests:
- name: groups within groups
  steps:
  - repeat: 1000
    steps:
    - {repeat: 1001, steps: [{tick: {}}]}
    - repeat: 10
      steps: [{times: 200, tick: {}}, {times: 100, tick: {}}]
  - {times: 1000000, tick: {}}
