pools:
- name: jobs
  max_active: 8  # jobs at once, over all workers
  fairness: {unit: TIME}  # tenants share the workers' time
  tenants:
    defaults: {max_active: 4}  # so that one tenant's slow jobs leave room
  lanes: [{name: urgent}, {name: normal, leave_slots: 1}]  # kept for urgent jobs
  categories: {urgent: urgent}  # a job without a category is normal
  max_hold: 1h  # a job that runs for longer is asked to stop
