// Package leased measures Go clients that grant from leased tokens: what they write to
// the Raft log, and whether they stay within a limit.
package leased
