//go:build !race

package raftstore

import "time"

// testElectionTimeout keeps tests quick, yet outlasts the pauses of a busy machine.
const testElectionTimeout = 750 * time.Millisecond
