package apitest

import (
	"time"
)

// Values of package server that it does not export. A test there keeps them equal.
const (
	MaxReceiveBytes = 4 << 20
	MaxSessionCalls = 4096
	MaxBackups      = 2
	EventChunk      = 1000
	ConnectTimeout  = 10 * time.Second
	LeaderTrailer   = "admit-leader"
)
