# grpc_addr: "admit.example.org:7420" is not a loopback address
grpc_addr: admit.example.org:7420
