package apitest

import (
	"time"
)

// These are copies of unexported constants of package server. A test in that package checks that they match.
const (
	MaxReceiveBytes = 4 << 20
	MaxBackups      = 2
	EventChunk      = 1000
	ConnectTimeout  = 10 * time.Second
	LeaderTrailer   = "admit-leader"
)
