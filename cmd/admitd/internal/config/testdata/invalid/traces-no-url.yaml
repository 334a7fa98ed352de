# traces_endpoint: is not of the form http://host:port or https://host:port
traces_endpoint: 127.0.0.1:4317
