# shutdown_timeout: is 0s, must be above 0s and at most 10m0s
shutdown_timeout: 0s
