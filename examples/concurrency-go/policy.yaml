pools:
- name: reports
  max_active: 4  # at once, over all processes
  fairness: {unit: TIME}  # tenants share the database's time
  tenants:
    defaults: {max_active: 3}  # leaves a slot for the next tenant
