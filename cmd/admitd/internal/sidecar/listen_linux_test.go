package sidecar

import (
	"testing"

	"github.com/admitd/admit/internal/rpc/sockopt/sockopttest"
)

func TestTCPListenersSetSocketOptions(t *testing.T) {
	l, err := listenLoopback("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	sockopttest.Expect(t, l, 10, 20_000)
}
