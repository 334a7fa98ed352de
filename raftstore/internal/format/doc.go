// Package format defines the bytes that nodes must agree on: log commands, snapshots
// and the digest of results. It opens no files. Everything a released version wrote
// must stay readable; the files in testdata pin that.
package format
