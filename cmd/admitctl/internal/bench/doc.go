// Package bench has the commands that load-test a cluster.
package bench
