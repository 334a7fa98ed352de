package peer

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"

	"github.com/admitd/admit/internal/auth/certs"
)

// alpn keeps what is meant for another port from being taken for a member.
const alpn = "admit-peer"

var errCertificate = errors.New("verify the node's certificate")

// isTLSRejection reports whether either end refused the handshake. crypto/tls exports no type for an alert that it received.
func isTLSRejection(err error) bool {
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && alert.Op == "remote error" || errors.Is(err, errCertificate)
}

// checkTLS says what a member's TLS configuration lacks.
func checkTLS(c *tls.Config) error {
	switch {
	case c == nil:
		return errors.New("a cluster member requires a peer TLS configuration")
	case c.ClientCAs == nil:
		return errors.New("the peer TLS configuration has no CA certificates")
	case len(c.Certificates) == 0 || len(c.Certificates[0].Certificate) == 0:
		return errors.New("the peer TLS configuration has no certificate")
	}
	return nil
}

// serverTLS accepts only clients that present a node certificate from the members' CAs.
func serverTLS(base *tls.Config) *tls.Config {
	c := bothTLS(base)
	c.ClientAuth = tls.RequireAnyClientCert
	return c
}

// clientTLS takes only such a server. Its host does not matter: a node is who its
// certificate names, wherever it is, and the greeting checks that.
func clientTLS(base *tls.Config) *tls.Config {
	c := bothTLS(base)
	c.InsecureSkipVerify = true
	return c
}

// bothTLS leaves the check of the other's certificate to one place, in both directions.
func bothTLS(base *tls.Config) *tls.Config {
	c := base.Clone()
	c.MinVersion = tls.VersionTLS13
	c.NextProtos = []string{alpn}
	c.VerifyConnection = func(s tls.ConnectionState) error {
		if err := certs.CheckNode(base.ClientCAs, s.PeerCertificates); err != nil {
			return fmt.Errorf("%w: %w", errCertificate, err)
		}
		return nil
	}
	return c
}
