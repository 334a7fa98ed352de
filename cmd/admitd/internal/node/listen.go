package node

import (
	"context"
	"fmt"
	"math"
	"net"
	"syscall"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/internal/rpc/sockopt"
	"github.com/admitd/admit/internal/saturation"
)

const (
	// spareFiles is the number of file descriptors reserved for the store and the process itself.
	// The node exits if the Raft log cannot open its next file, so connections must not use them
	// all.
	spareFiles = 128
	// The HTTP port gets an eighth of the open file limit, within these bounds.
	minHTTPConnections, maxHTTPConnections = 64, 8192
	// peerConnections is the connection limit of the peer port: a few for each member, plus
	// unfinished handshakes.
	peerConnections = 256
	// fewestConnections is the minimum connection limit of the gRPC port, however low the open file
	// limit is.
	fewestConnections = 16
	// memoryPerConnection is how much of Go's memory limit a node needs for each connection of a port. An idle connection
	// with TLS holds 32 KB on the gRPC port and 26 KB on the HTTP port, so a full port takes up to a fifth of the memory.
	//
	// It must leave more connections than the server lets calls stay open, which is about one for each 200 KB. A full port
	// makes room only by closing idle connections, so long polls could otherwise lock out followers and operators.
	memoryPerConnection = 160_000
)

// portLimits are the limits of the API's ports. Further connections wait, or replace idle ones.
type portLimits struct {
	grpc, http int
	// httpWaits limits the HTTP calls that may wait, so that releases and probes still get a connection.
	httpWaits int
}

// newPortLimits derives the limits from the open file limit, and from Go's memory limit unless that is 0.
func newPortLimits(files uint64, memory int64, clustered bool) portLimits {
	open := int(min(files, math.MaxInt32))
	http := min(max(open/8, minHTTPConnections), maxHTTPConnections)
	grpc := open - spareFiles - http
	if clustered {
		grpc -= peerConnections
	}
	fit := math.MaxInt32
	if memory > 0 {
		fit = max(int(memory/memoryPerConnection), minHTTPConnections)
	}
	return portLimits{grpc: min(max(grpc, fewestConnections), fit), http: min(http, fit), httpWaits: min(http/2, fit-fit/4)}
}

// listen opens all of the node's ports. It is the first step of Start, because a port that is in
// use is the most likely mistake.
func (n *Node) listen(context.Context) (err error) {
	if n.cfg.InsecurePlaintext {
		// Logged as an error, so that no log level hides it.
		n.log.Error("insecure_plaintext is set: TLS and authentication are OFF, and anyone who can reach these ports controls the cluster",
			"grpc_addr", n.cfg.GRPCAddr, "http_addr", n.cfg.HTTPAddr)
	}
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		return fmt.Errorf("read the open file limit: %w", err)
	}
	n.ports = newPortLimits(files.Cur, memoryLimit(), n.cfg.Clustered())
	n.grpcListener, err = n.listenOn("grpc_addr", n.cfg.GRPCAddr, saturation.Connections, n.ports.grpc)
	if err != nil {
		return err
	}
	n.httpListener, err = n.listenOn("http_addr", n.cfg.HTTPAddr, saturation.HTTPConnections, n.ports.http)
	if err != nil || !n.cfg.Clustered() {
		return err
	}
	n.peerListener, err = n.listenOn("peer_addr", config.WithPeerPort(n.cfg.PeerAddr), saturation.PeerConnections, peerConnections)
	return err
}

func (n *Node) listenOn(key, addr string, limit saturation.Limit, connections int) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", key, err)
	}
	options := sockopt.API()
	if key == "peer_addr" {
		options = sockopt.Peer()
	}
	l = n.limits.Listener(options.Listener(l), limit, connections)
	n.onStop(func(context.Context) { _ = l.Close() }) // already closed if a server has used it
	if key == "peer_addr" || n.cfg.Open() {
		return l, nil
	}
	// Check the address that was actually bound, because "localhost" could resolve to any address.
	if tcp, ok := l.Addr().(*net.TCPAddr); !ok || !tcp.IP.IsLoopback() {
		return nil, fmt.Errorf("%s: %s is %s, which is not on the loopback interface; use 127.0.0.1", key, addr, l.Addr())
	}
	return l, nil
}
