# line 2: unknown key grpc_adr
grpc_adr: 127.0.0.1:7420
