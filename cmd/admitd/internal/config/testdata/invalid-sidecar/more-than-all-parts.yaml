# node_owned: is 3, must be from 1 to node_total, which is 2
node_owned: 3
node_total: 2
