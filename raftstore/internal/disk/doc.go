// Package disk owns a node's data directory: its lock, identity, write-ahead log, vote
// and snapshot files, and their recovery after a crash.
package disk
