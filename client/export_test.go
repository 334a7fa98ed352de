package client

// WithDialer adds a dial option that leaves the default transport as it is.
var WithDialer = withCredentials
