package node

import (
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc/credentials"

	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// relay passes connections from addr on to target until block is called, which also closes them.
func relay(t *testing.T, addr, target string) (block func()) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	blocked := make(chan struct{})
	go func() {
		for outer, err := l.Accept(); err == nil; outer, err = l.Accept() {
			go func() {
				defer outer.Close()
				inner, err := net.Dial("tcp", target)
				if err != nil {
					return
				}
				defer inner.Close()
				go io.Copy(inner, outer)
				go io.Copy(outer, inner)
				<-blocked
			}()
		}
	}()
	block = sync.OnceFunc(func() {
		l.Close()
		close(blocked)
	})
	t.Cleanup(block)
	return block
}

func TestALeaderWithABlockedAPIPortGivesWay(t *testing.T) {
	t.Parallel()
	c := newTrio(t)
	addrs := freeAddrs(t, 2)
	c.cfgs[0].GRPCAddr, c.cfgs[0].GRPCAdvertise = addrs[0], addrs[1]
	for i := range c.cfgs {
		c.cfgs[i].ElectionTimeout = time.Second
	}
	block := relay(t, c.cfgs[0].GRPCAdvertise, addrs[0])
	nodes := c.start(t)
	sick, others := nodes[0], nodes[1:]
	await := func(what string, ok func() bool) {
		t.Helper()
		for deadline := time.Now().Add(time.Minute); !ok(); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(deadline) {
				t.Fatalf("%s: not in a minute", what)
			}
		}
	}
	leadsAgain := func() bool {
		for _, n := range others {
			_ = n.store.Transfer(soon(t), sick.store.NodeID()) // fails on a follower
		}
		return sick.leads()
	}
	await("the first node leads", leadsAgain)

	block()
	cluster := admitv1.NewClusterServiceClient(dialWith(t, others[0], credentials.NewTLS(c.caller(t, ""))))
	transferFails := func(message string) func() bool {
		return func() bool {
			_, err := cluster.Transfer(bearing(soon(t), c.token), &admitv1.TransferRequest{NodeId: sick.store.NodeID()})
			return err != nil && strings.Contains(err.Error(), message)
		}
	}
	await("a transfer names the leader's API", transferFails("cannot forward the call to the leader's API at "+c.cfgs[0].GRPCAdvertise))
	await("another node leads, and all are ready", func() bool {
		return leaderOf(others) >= 0 && !slices.ContainsFunc(nodes, func(n *Node) bool { return !n.ready() })
	})
	await("a transfer back is refused", transferFails("a majority of the voters cannot connect"))

	relay(t, c.cfgs[0].GRPCAdvertise, addrs[0])
	await("the repaired node leads", leadsAgain)
}
