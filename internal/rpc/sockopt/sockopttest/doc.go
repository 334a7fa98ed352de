// Package sockopttest checks the socket options of a listener's connections.
package sockopttest
