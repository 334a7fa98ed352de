package harness

import (
	"math/rand/v2"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
)

// Ports are taken in turn from below those that the system hands out by itself: one of
// those may go to another listener, or to a connection, before a program has it.
const firstPort, ports = 20_000, 10_000

var (
	firstTurn = rand.Int64N(ports) // other runs on this machine begin elsewhere
	turns     atomic.Int64
)

// FreeAddr returns a loopback address that stays free for a program to listen on.
func FreeAddr(t testing.TB) string { return freeAddr(t, "127.0.0.1") }

// freeAddr returns an address at ip that stays free for a program to listen on.
func freeAddr(t testing.TB, ip string) string {
	t.Helper()
	for range ports {
		addr := net.JoinHostPort(ip, strconv.FormatInt(firstPort+(firstTurn+turns.Add(1))%ports, 10))
		if reserve(t, addr) {
			return addr
		}
	}
	t.Fatalf("no port is free at %s", ip)
	return ""
}

// reserve reports whether addr is free. Until the test ends it holds the UDP port of that number, so that
// no other test process picks addr before its program listens, or while that restarts.
func reserve(t testing.TB, addr string) bool {
	marker, err := net.ListenPacket("udp", addr)
	if err != nil {
		return false
	}
	t.Cleanup(func() { _ = marker.Close() })
	l, err := net.Listen("tcp", addr)
	return err == nil && l.Close() == nil
}
