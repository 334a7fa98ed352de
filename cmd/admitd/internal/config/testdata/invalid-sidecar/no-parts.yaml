# node_total: is 0, must be from 1 to 10000
node_total: 0
