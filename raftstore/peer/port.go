package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"
)

const (
	// greeting is the timeout from accepting a connection until it is passed to Raft or its call gets
	// a response. It limits how long unknown peers hold resources. With an election timeout above 2 s
	// a join request may exceed it; the joining node then retries.
	greeting = 10 * time.Second
	// tellEvery is the minimum interval between log lines about failed handshakes, above debug level. It applies
	// to inbound and outbound ones separately.
	tellEvery = 10 * time.Second
	// maxHandshakes limits the connections not yet handed to raft. It must stay well below the listener's
	// total limit, or silent connections could lock members out.
	maxHandshakes = 64
)

// Node is the local node that a Port serves. It must be safe for concurrent use.
type Node interface {
	// Hello returns the node's current identity. The port fills in the addresses.
	Hello() Hello
	// Admit is called before accepting a Raft connection. If both nodes have a cluster, the port has already
	// checked that it is the same one.
	Admit(from Hello) error
	// Answer handles a Request. It must return promptly once ctx ends.
	Answer(ctx context.Context, from Hello, r Request) Reply
}

// Config is what a port needs. All fields but OnOtherCluster and OnFull are required.
type Config struct {
	Listener net.Listener
	// Advertise is the address at which other members dial this port. GRPCAddr is the address of the
	// node's API.
	Advertise, GRPCAddr string
	// TLS returns the configuration for the next connection.
	TLS  func() *tls.Config
	Node Node
	Log  *slog.Logger
	// OnOtherCluster is called for each handshake, in either direction, with an authenticated
	// node of another cluster. Several goroutines may call it at once.
	OnOtherCluster func(other Hello)
	// OnFull is called for each connection that is closed because too many are in their handshake.
	OnFull func()
}

// Port is a node's endpoint for connections to and from other members. It is safe for concurrent
// use.
type Port struct {
	cfg             Config
	book            Book
	greeting, stall time.Duration
	// callers counts inbound Raft connections.
	callers connCounts
	// raft passes accepted connections to Raft's transport.
	raft chan net.Conn
	// room is a semaphore held by each inbound connection until it is closed or passed to Raft.
	room   chan struct{}
	ctx    context.Context
	cancel context.CancelFunc
	loops  sync.WaitGroup

	mu     sync.Mutex
	closed bool
	// told is when a rejected connection was last logged at info level.
	told time.Time
	// warned is when a failed outbound TLS handshake was last logged.
	warned time.Time
	open   map[*tlsConn]struct{}
}

// Open starts accepting connections. The caller must close the port, which also closes the
// listener.
func Open(cfg Config) (*Port, error) {
	if err := checkTLS(cfg.TLS()); err != nil {
		return nil, err
	}
	p := newPort(cfg)
	p.loops.Go(p.listen)
	return p, nil
}

func newPort(cfg Config) *Port {
	p := &Port{
		cfg: cfg, greeting: greeting, stall: stall,
		raft: make(chan net.Conn), room: make(chan struct{}, maxHandshakes), open: make(map[*tlsConn]struct{}),
	}
	p.ctx, p.cancel = context.WithCancel(context.Background())
	return p
}

// Book returns the port's address book of other nodes.
func (p *Port) Book() *Book { return &p.book }

// Close closes the listener and all connections, and waits for their goroutines.
func (p *Port) Close() error {
	p.cancel()
	err := p.cfg.Listener.Close()
	p.mu.Lock()
	p.closed = true
	for c := range p.open {
		_ = c.NetConn().Close() // errors do not matter at shutdown
	}
	p.mu.Unlock()
	p.loops.Wait()
	if errors.Is(err, net.ErrClosed) {
		return nil
	}
	return err
}

func (p *Port) listen() {
	for {
		conn, err := p.cfg.Listener.Accept()
		switch {
		case p.ctx.Err() != nil:
			if err == nil {
				_ = conn.Close() // accepted while the port was closing
			}
			return
		case err != nil:
			p.cfg.Log.Error("failed to accept a member's connection", "error", err)
			p.pause()
		default:
			p.take(conn)
		}
	}
}

// pause sleeps for a second after an Accept error, so that a persistent one does not flood the log.
func (p *Port) pause() {
	timer := time.NewTimer(time.Second)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.ctx.Done():
	}
}

func (p *Port) take(conn net.Conn) {
	select {
	case p.room <- struct{}{}:
	default:
		_ = conn.Close() // too many handshakes; a real member will retry
		if p.cfg.OnFull != nil {
			p.cfg.OnFull()
		}
		return
	}
	p.loops.Go(func() {
		defer func() { <-p.room }()
		if err := p.greet(conn); err != nil {
			p.tell(conn, err)
		}
	})
}

// tell logs why a connection was rejected. Rejected peers retry, so most lines are at debug level.
func (p *Port) tell(conn net.Conn, why error) {
	level := slog.LevelDebug
	if p.due(&p.told) {
		level = slog.LevelInfo
	}
	if errors.As(why, new(*levelsError)) && p.due(&p.warned) {
		level = slog.LevelWarn
	}
	p.cfg.Log.Log(p.ctx, level, "rejected a peer connection", "remote_addr", conn.RemoteAddr().String(), "error", why)
}

// due rate-limits a log line. If tellEvery has passed since *last, it sets *last to now and returns
// true.
func (p *Port) due(last *time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(*last) < tellEvery {
		return false
	}
	*last = time.Now()
	return true
}

// greet performs the listener's side of the handshake. It passes a Raft connection on to Raft. On
// any other, it serves one request and closes the connection.
func (p *Port) greet(conn net.Conn) error {
	tuneInbound(conn)
	c, err := p.keep(tls.Server(conn, serverTLS(p.cfg.TLS())))
	if err != nil {
		return err
	}
	handed := false
	defer func() {
		if !handed {
			_ = c.Close() // any response has already been sent
		}
	}()
	ctx, cancel := context.WithTimeout(p.ctx, p.greeting)
	defer cancel()
	if err := c.SetDeadline(time.Now().Add(p.greeting)); err != nil {
		return err
	}
	if err := c.HandshakeContext(ctx); err != nil {
		return err
	}
	want, from, err := readHello(c)
	if err != nil {
		return err
	}
	self, refusal := p.admit(c, want, from)
	w := Welcome{Hello: self}
	if refusal != nil {
		w.Refused = refusal.Error()
	}
	if err := writeFrame(c, w); err != nil || refusal != nil {
		return errors.Join(refusal, err)
	}
	p.book.note(from)
	if want == wantCall {
		return p.answer(ctx, c, from)
	}
	if err := c.SetDeadline(time.Time{}); err != nil {
		return err
	}
	remove := p.callers.add(from.NodeID)
	select {
	case p.raft <- &inbound{Conn: countedConn{c, remove}, stall: p.stall}:
		handed = true
	case <-ctx.Done():
		remove()
	}
	return nil
}

// admit returns this node's Hello, and an error if the dialer must be refused.
func (p *Port) admit(c *tlsConn, want byte, from Hello) (Hello, error) {
	self := p.hello()
	err := checkName(c.cert(), from.NodeID)
	if err == nil {
		p.checkCluster(self, from)
		err = fits(self, from)
	}
	switch {
	case err != nil || want == wantCall:
	case want != wantRaft:
		err = fmt.Errorf("unsupported connection type %d", want)
	default:
		err = p.cfg.Node.Admit(from)
		if err == nil {
			self = p.hello() // Admit may just have added this node to the cluster
		}
		if err == nil && (self.ClusterID == "" || self.ClusterID != from.ClusterID) {
			err = fmt.Errorf("this node does not belong to cluster %q", from.ClusterID)
		}
	}
	return self, err
}

func (p *Port) checkCluster(self, other Hello) {
	if p.cfg.OnOtherCluster != nil && differentClusters(self, other) {
		p.cfg.OnOtherCluster(other)
	}
}

func (p *Port) answer(ctx context.Context, c *tlsConn, from Hello) error {
	var r Request
	if err := readFrame(c, &r); err != nil {
		return fmt.Errorf("read a request from %s: %w", from.NodeID, err)
	}
	return writeFrame(c, p.cfg.Node.Answer(ctx, from, r))
}

func (p *Port) hello() Hello {
	h := p.cfg.Node.Hello()
	h.PeerAddr, h.GRPCAddr = p.cfg.Advertise, p.cfg.GRPCAddr
	return h
}
