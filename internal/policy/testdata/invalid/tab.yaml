# 4:1: not valid YAML: found a tab character that violates indentation
pools:
- name: email
	max_active: 40
