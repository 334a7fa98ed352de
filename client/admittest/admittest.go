// Package admittest runs a real, throwaway admit node inside a test.
//
//	node := admittest.Start(t, `pools: [{name: email, max_active: 1}]`)
//	err := sendMail(ctx, node.Client)
package admittest

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/admitd/admit/client"
	"github.com/admitd/admit/internal/config"
	"github.com/admitd/admit/internal/node"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

// Node is a single node on a free loopback port, without TLS. It stops when the test ends.
type Node struct {
	// Addr is the gRPC address, as ADMIT_ADDR takes it.
	Addr string
	// Client is connected to the node.
	Client *client.Client

	t       testing.TB
	cfg     config.Config
	running *node.Node
}

// Start returns a node that is ready. policy is the text of a policy file; an invalid one fails the test.
// opts configure Node.Client.
func Start(t testing.TB, policy string, opts ...client.Option) *Node {
	t.Helper()
	n, dir := &Node{t: t, cfg: config.DefaultConfig()}, t.TempDir()
	n.cfg.Data, n.cfg.PolicyFile = filepath.Join(dir, "data"), filepath.Join(dir, "policy.yaml")
	n.cfg.GRPCAddr, n.cfg.HTTPAddr = "127.0.0.1:0", "127.0.0.1:0"
	n.check(os.WriteFile(n.cfg.PolicyFile, []byte(policy), 0o600))
	n.Restart()
	t.Cleanup(n.Stop)
	n.Addr = n.running.GRPCAddr()
	n.cfg.GRPCAddr = n.Addr

	var err error
	n.Client, err = client.Dial(n.Addr, opts...)
	n.check(err)
	t.Cleanup(func() { _ = n.Client.Close() }) // the test may have closed it
	return n
}

// Stop stops the node, to test an outage.
func (n *Node) Stop() {
	if n.running != nil {
		n.running.Stop()
		n.running = nil
	}
}

// Restart starts the node again, with its address and its state.
func (n *Node) Restart() {
	n.t.Helper()
	n.Stop()
	log := slog.New(slog.NewTextHandler(n.t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	var err error
	n.running, err = node.Start(n.t.Context(), n.cfg, log)
	n.check(err)
}

func (n *Node) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("admittest: %v", err)
	}
}

// Denial returns the error of a denied request, for tests without a node. With a retryAfter of 0, waiting
// cannot help.
func Denial(reason admitv1.Reason, retryAfter time.Duration) *client.ShedError {
	shed := &admitv1.Shed{Reason: reason}
	if retryAfter > 0 {
		shed.RetryAfter = durationpb.New(retryAfter)
	}
	return &client.ShedError{Shed: shed}
}
