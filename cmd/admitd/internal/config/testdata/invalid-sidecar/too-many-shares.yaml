# max_shares: is -1, must be from 0 to 1000000
max_shares: -1
