// Package cli has what all admitctl commands share: the connection, output formats,
// shell completion, error messages and exit codes.
package cli
