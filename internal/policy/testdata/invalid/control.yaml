# 3:10: not valid YAML: control characters are not allowed (value: 7)
pools:
- name: ab
