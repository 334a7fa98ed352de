package sidecar

import (
	"context"
	"net"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
)

// Reload reads the CA certificates, client certificate and token again. If one is
// invalid, it logs an error and changes nothing. Open connections stay open.
func (p *Process) Reload() {
	if err := p.credentials.load(p.cfg); err != nil {
		p.log.Error("reloading certificates or tokens failed; keeping the previous ones", "error", err)
		return
	}
	p.log.Info("reloaded certificates and tokens")
}

// reloadableTLS uses the current credentials for each new connection.
type reloadableTLS struct {
	credentials.TransportCredentials
	current *atomic.Pointer[credentials.TransportCredentials]
}

func (r reloadableTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return (*r.current.Load()).ClientHandshake(ctx, authority, conn)
}

func (r reloadableTLS) Clone() credentials.TransportCredentials { return r }
