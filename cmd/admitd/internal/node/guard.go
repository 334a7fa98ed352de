package node

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"github.com/admitd/admit/internal/auth/certs"
	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/server"
)

// guard authenticates callers by bearer token or client certificate. It implements server.Guard.
type guard struct {
	security *security
	// members means that other nodes may call this port, authenticated by their peer certificates.
	// See grpcTLS.
	members bool
}

// Identify returns the caller's identity, and whether it is authenticated. Another node is
// identified by its peer certificate. For other callers, with a tokens file, a bearer token takes
// precedence: an unknown one is rejected even if the connection has a valid client certificate.
// For an expired or revoked credential, Identify returns its name along with false, for the audit
// log.
func (g *guard) Identify(conn *tls.ConnectionState, token string) (server.Identity, bool) {
	known := g.security.tokens.Load()
	switch {
	case g.members && conn != nil && conn.ServerName == certs.NodeServerName:
		// This server name selects the peer TLS configuration, so the handshake has already
		// verified a node certificate. See grpcTLS.
		name, ok := certs.NodeName(conn.PeerCertificates[0])
		return server.Identity{Name: name, Node: true}, ok
	case known != nil && token != "":
		if e := known.Token(token); e != nil {
			return server.Identity{Name: e.Name, Permissions: e.Permissions}, e.Active(time.Now())
		}
	case known != nil && conn != nil && len(conn.VerifiedChains) > 0:
		return identifyCertificate(conn, known)
	}
	return server.Identity{}, false
}

func identifyCertificate(conn *tls.ConnectionState, known *tokens.Set) (server.Identity, bool) {
	cert, now := conn.PeerCertificates[0], time.Now()
	id := server.Identity{Name: certificateName(cert)}
	// TLS checks expiry only in the handshake, and a connection can outlive a certificate.
	ok := slices.ContainsFunc(conn.VerifiedChains, func(chain []*x509.Certificate) bool {
		return !slices.ContainsFunc(chain, func(c *x509.Certificate) bool { return now.After(c.NotAfter) })
	})
	names := make([]string, 0, 4)
	for _, uri := range cert.URIs {
		names = append(names, uri.String())
	}
	e := known.Certificate(append(names, id.Name)...)
	if e == nil || e.Revoked {
		id.Permissions = &server.Permissions{} // the audit log would show nil as an administrator
		return id, false
	}
	id.Permissions = e.Permissions
	return id, ok && e.Active(now)
}

// certificateName returns the caller's name in a client certificate: its admit client name, or else its
// common name, or else its first URI.
func certificateName(cert *x509.Certificate) string {
	if name, ok := certs.ClientName(cert); ok {
		return name
	}
	if cert.Subject.CommonName == "" && len(cert.URIs) > 0 {
		return cert.URIs[0].String()
	}
	return cert.Subject.CommonName
}

// warnAboutCredentials logs a warning if the tokens file is empty, or if some credentials are
// administrators only because they have no role.
func (n *Node) warnAboutCredentials() {
	const maxNames = 20
	known, now := n.security.tokens.Load(), time.Now()
	if known == nil {
		return
	}
	if len(known.Entries()) == 0 {
		n.log.Warn("tokens_file has no entries, so every token and client certificate is refused")
	}
	if names := known.WithoutRole(now); len(names) > 0 {
		n.log.Warn("credentials without a role are administrators; add role= to their lines in tokens_file",
			"count", len(names), "names", names[:min(len(names), maxNames)])
	}
}
