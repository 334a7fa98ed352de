# Equal weights and no tenant caps. Extra routes must not increase a tenant's share.
pools:
- name: jobs
  max_active: 20
