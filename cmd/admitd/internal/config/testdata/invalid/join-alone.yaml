# join: needs peer_addr
join: [10.0.0.1]
