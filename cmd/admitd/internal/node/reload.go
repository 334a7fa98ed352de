package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/cmd/admitd/internal/reload"
	"github.com/admitd/admit/internal/auth/certs"
)

// reloadInterval is how often a node checks its certificate and token files for changes.
const reloadInterval = 5 * time.Second

// followFiles reloads the certificate and token files whenever they change, until the node
// stops. New connections and calls use the new contents.
func (n *Node) followFiles(context.Context) error {
	n.warnAboutCredentials()
	n.security.reloads.Record(reload.Certificates, nil)
	n.security.reloads.Record(reload.Tokens, nil)
	n.watch("certificates", func() error {
		ticker := time.NewTicker(reloadInterval)
		defer ticker.Stop()
		for expiry := time.Tick(expiryInterval); ; {
			select {
			case now := <-expiry:
				n.reportExpired(now)
			case <-ticker.C:
				n.followOnce()
			case <-n.stopping:
				return nil
			}
		}
	})
	return nil
}

// followOnce reloads the files if they have changed. If a file is invalid, the node keeps the
// previous contents and logs the error once.
func (n *Node) followOnce() {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	if !sameFiles(n.security.seen, securityFiles(n.cfg)) {
		n.reloadLocked()
	} else if n.reloadFailed { // retry anyway: a fix by chown or chmod leaves the files looking unchanged
		_ = n.tryReload() // the failure is already logged
	}
}

// Reload reads the certificates and tokens now, even if their files look unchanged.
func (n *Node) Reload() {
	n.reloading.Lock()
	defer n.reloading.Unlock()
	n.reloadLocked()
}

func (n *Node) reloadLocked() {
	err := n.tryReload()
	if err != nil {
		n.log.Error("reloading certificates or tokens failed; keeping the previous ones", "error", err)
	}
}

func (n *Node) tryReload() error {
	// Stat the files before reading them, so that the next check detects a change made during the
	// read.
	n.security.seen = securityFiles(n.cfg)
	before := n.security.tokens.Load()
	defer func() {
		if !reflect.DeepEqual(before, n.security.tokens.Load()) {
			n.warnAboutCredentials()
		}
	}()
	err := n.security.reload()
	n.reloadFailed = err != nil
	if err != nil {
		return err
	}
	// Certificate rotation scripts wait for this exact message.
	n.log.Info("read certificates and tokens anew")
	return nil
}

// reload reloads the certificates and the tokens file independently. Each keeps its previous
// contents if the new ones are invalid.
func (s *security) reload() error {
	certificatesErr := s.reloadCertificates()
	s.reloads.Record(reload.Certificates, certificatesErr)
	tokensErr := s.loadTokens()
	s.reloads.Record(reload.Tokens, tokensErr)
	return errors.Join(certificatesErr, tokensErr)
}

// reloadCertificates switches to the current certificate files if all are valid. The name in
// the peer certificate must not change, because it is part of the node's ID.
func (s *security) reloadCertificates() error {
	next, err := loadTLSConfigs(s.cfg)
	if err != nil {
		return err
	}
	if next.peers != nil {
		was, _ := certs.NodeName(s.peerTLS().Certificates[0].Leaf)
		is, _ := certs.NodeName(next.peers.Certificates[0].Leaf)
		if was != is {
			return fmt.Errorf("peer_cert: the certificate is for %s, but this node is %s", is, was)
		}
	}
	s.now.Store(next)
	return nil
}

// securityFiles stats the certificate, key and token files, with nil for a missing one. It
// follows symlinks, because mounted secrets are updated by swapping a link.
func securityFiles(cfg config.Config) []os.FileInfo {
	var all []os.FileInfo
	for _, name := range []string{cfg.PeerCA, cfg.PeerCert, cfg.PeerKey, cfg.TLSCert, cfg.TLSKey, cfg.TLSClientCA, cfg.TokensFile} {
		info, _ := os.Stat(name) // any error is reported when the file is read
		all = append(all, info)
	}
	return all
}

func sameFiles(a, b []os.FileInfo) bool {
	return slices.EqualFunc(a, b, func(a, b os.FileInfo) bool {
		if a == nil || b == nil {
			return a == b
		}
		return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
	})
}
