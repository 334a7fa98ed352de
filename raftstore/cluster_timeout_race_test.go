//go:build race

package raftstore

import "time"

// testElectionTimeout is longer here: the race detector slows nodes enough to miss heartbeats.
const testElectionTimeout = 1500 * time.Millisecond
