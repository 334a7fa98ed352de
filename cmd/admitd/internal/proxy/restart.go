package proxy

import (
	"context"
	"fmt"
	"net"
	"strings"
)

// Restarter passes the listening sockets from a proxy to the process that replaces it, as tableflip.Upgrader does.
//
// Both processes accept from the same sockets, so the connections that the old one has not accepted stay queued for the new
// one. With SO_REUSEPORT each would have its own queue, which Linux resets on close, and a proxy that was started by
// mistake would get calls.
type Restarter interface {
	// Listen returns the inherited socket for an address, or else a new one.
	Listen(network, addr string) (net.Listener, error)
	// HasParent reports whether this process replaces another.
	HasParent() bool
	// Ready writes the PID file, and makes the old process drain.
	Ready() error
	// Exit is closed once a new process is ready, or Stop has taken effect.
	Exit() <-chan struct{}
	// Stop aborts a restart in progress, and closes the Restarter's copies of the sockets.
	Stop()
}

// noRestart is the Restarter of a proxy without pid_file.
type noRestart chan struct{}

func (noRestart) Listen(network, addr string) (net.Listener, error) { return net.Listen(network, addr) }
func (noRestart) HasParent() bool                                   { return false }
func (noRestart) Ready() error                                      { return nil }
func (r noRestart) Exit() <-chan struct{}                           { return r }
func (r noRestart) Stop()                                           { close(r) }

// checkReplacement keeps a proxy that would refuse calls from replacing one that may be serving them.
func (p *Proxy) checkReplacement(ctx context.Context) error {
	if !p.cfg.Restarter.HasParent() {
		return nil
	}
	for name, w := range p.handler.routing.Load().pools {
		if w.last.Load() == nil {
			return fmt.Errorf("cluster: could not read the pool %q from %s; check the address and the nodes, then restart again", name, strings.Join(p.cfg.Cluster, ","))
		}
	}
	err := p.handler.issuers.AwaitKeys(ctx)
	if err != nil {
		return fmt.Errorf("%w; check that issuer or remove it, then restart again", err)
	}
	return nil
}
