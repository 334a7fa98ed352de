# drain_delay: is -1s, must be from 0s to 5m0s
drain_delay: -1s
