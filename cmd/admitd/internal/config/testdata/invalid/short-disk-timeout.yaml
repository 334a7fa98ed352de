# disk_timeout: is 10ms, must be from 1s to 1h0m0s, or 0s for the default
disk_timeout: 10ms
