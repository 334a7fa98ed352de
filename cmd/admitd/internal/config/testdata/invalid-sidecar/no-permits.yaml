# max_permits: is 0, must be from 1 to 1000000
max_permits: 0
