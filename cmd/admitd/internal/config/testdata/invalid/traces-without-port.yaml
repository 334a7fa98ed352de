# traces_endpoint: "http://127.0.0.1" has no port; the standard OTLP/gRPC port is 4317
traces_endpoint: http://127.0.0.1
