package peer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/admitd/admit/internal/rpc/localaddr"
	"github.com/admitd/admit/internal/rpc/sockopt"
)

// tlsConn is a connection that the port closes when it closes.
type tlsConn struct {
	*tls.Conn
	port *Port
}

// keep registers a connection so that Port.Close closes it. If the port is already closed,
// it closes the connection and returns an error.
func (p *Port) keep(conn *tls.Conn) (*tlsConn, error) {
	c := &tlsConn{conn, p}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		_ = conn.Close() // the connection was never used
		return nil, net.ErrClosed
	}
	p.open[c] = struct{}{}
	return c, nil
}

// Close closes the connection without sending a TLS close alert, which could block if the
// other end is not reading.
func (c *tlsConn) Close() error {
	c.port.mu.Lock()
	delete(c.port.open, c)
	c.port.mu.Unlock()
	return c.NetConn().Close()
}

// cert returns the certificate that the other end presented.
func (c *tlsConn) cert() *x509.Certificate { return c.ConnectionState().PeerCertificates[0] }

func tuneInbound(conn net.Conn) { sockopt.Peer().Apply(conn) }

func (p *Port) dialer(addr string) *net.Dialer {
	return sockopt.Peer().Dialer(localaddr.For(p.cfg.Listener.Addr(), addr))
}

// dial connects to addr and performs the handshake. to is the expected node ID, or "" for
// any node. The connection keeps ctx's deadline until the caller sets another.
func (p *Port) dial(ctx context.Context, want byte, to, addr string) (_ *tlsConn, _ Welcome, err error) {
	conn, err := p.dialer(addr).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, Welcome{}, err
	}
	c, err := p.keep(tls.Client(conn, clientTLS(p.cfg.TLS())))
	if err != nil {
		return nil, Welcome{}, err
	}
	w, err := p.introduce(ctx, c, want, to)
	if err != nil {
		// Warn of a certificate problem here, because most of Raft's lines about failed calls are at debug level:
		// a member may simply be down.
		if isTLSRejection(err) && p.due(&p.warned) {
			p.cfg.Log.Warn("the TLS handshake with a member failed; check peer_cert and peer_ca on both nodes", "peer_addr", addr, "error", err)
		}
		if errors.As(err, new(*levelsError)) && p.due(&p.warned) {
			p.cfg.Log.Warn("cannot connect to a member", "peer_addr", addr, "error", err)
		}
		return nil, w, errors.Join(fmt.Errorf("connect to the node at %s: %w", addr, err), c.Close())
	}
	p.book.note(w.Hello)
	return c, w, nil
}

// introduce performs the dialer's side of the handshake: it completes TLS, sends a Hello and
// verifies the Welcome.
func (p *Port) introduce(ctx context.Context, c *tlsConn, want byte, to string) (w Welcome, err error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(p.greeting)
	}
	if err := c.SetDeadline(deadline); err != nil {
		return w, err
	}
	if err := c.HandshakeContext(ctx); err != nil {
		return w, err
	}
	self := p.hello()
	said := self
	said.To = to
	if err := writeHello(c, want, said); err != nil {
		return w, err
	}
	if err := readFrame(c, &w); err != nil {
		return w, err
	}
	if err := checkName(c.cert(), w.NodeID); err != nil {
		return w, err
	}
	p.checkCluster(self, w.Hello)
	if !self.Levels.overlap(w.Levels) {
		return w, &levelsError{self.Levels, w.Levels}
	}
	if w.Refused != "" {
		return w, &RefusedError{w.Refused}
	}
	if to != "" && w.NodeID != to {
		return w, fmt.Errorf("found node %s, expected %s", w.NodeID, to)
	}
	return w, fits(self, w.Hello)
}

// CallMember is Call for a member whose address may have changed. It dials the member's last
// advertised address, or addr if none is known.
func (p *Port) CallMember(ctx context.Context, nodeID, addr string, r Request) (Reply, error) {
	addr = p.book.peerAddr(nodeID, addr)
	reply, err := p.Call(ctx, nodeID, addr, r)
	if err != nil {
		p.book.doubt(nodeID, addr)
	}
	return reply, err
}

// Call sends one request to addr on a new connection. to is the expected node ID, or "" for
// any node.
func (p *Port) Call(ctx context.Context, to, addr string, r Request) (Reply, error) {
	c, _, err := p.dial(ctx, wantCall, to, addr)
	if err != nil {
		return Reply{}, err
	}
	defer c.Close()
	if err := writeFrame(c, r); err != nil {
		return Reply{}, fmt.Errorf("call the node at %s: %w", addr, err)
	}
	var reply Reply
	if err := readFrame(c, &reply); err != nil {
		return Reply{}, fmt.Errorf("read the response from the node at %s: %w", addr, err)
	}
	return reply, nil
}
