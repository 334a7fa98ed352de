# max_lifetime: is 10ms, must be 0s or at least 1s
max_lifetime: 10ms
