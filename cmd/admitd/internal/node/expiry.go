package node

import (
	"crypto/tls"
	"time"
)

// expiryInterval is how often a node logs its expired certificates.
const expiryInterval = time.Minute

// reportExpired logs an error for each of the node's own certificates that has expired. Open connections keep
// working and only new ones fail, so this can warn the operator before an outage.
func (n *Node) reportExpired(now time.Time) {
	current := n.security.now.Load()
	for setting, cfg := range map[string]*tls.Config{"tls_cert": current.callers, "peer_cert": current.peers} {
		if expiry, ok := certificateExpiry(cfg); ok && now.After(expiry) {
			n.log.Error("this node's certificate has expired, so new connections fail; replace the file", "setting", setting, "expired_at", expiry)
		}
	}
}

func certificateExpiry(cfg *tls.Config) (_ time.Time, ok bool) {
	if cfg == nil || len(cfg.Certificates) == 0 || cfg.Certificates[0].Leaf == nil {
		return time.Time{}, false
	}
	return cfg.Certificates[0].Leaf.NotAfter, true
}
