# Each owner is entitled to 10 of the 100 slots. Other tenants can borrow
# unused slots.
pools:
- name: jobs
  max_active: 100
  tenants:
    overrides:
    - {id: borrower, max_active: 100}
    - {id: owner1, weight: 1, preferred_active: 10, max_active: 20}
    - {id: owner2, weight: 2, preferred_active: 10, max_active: 20}
    - {id: owner3, weight: 3, preferred_active: 10, max_active: 20}
    - {id: owner4, weight: 4, preferred_active: 10, max_active: 20}
    - {id: owner5, weight: 5, preferred_active: 10, max_active: 20}
    - {id: owner6, weight: 6, preferred_active: 10, max_active: 20}
    - {id: owner7, weight: 7, preferred_active: 10, max_active: 20}
    - {id: owner8, weight: 8, preferred_active: 10, max_active: 20}
