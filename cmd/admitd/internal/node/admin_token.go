package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/admitd/admit/internal/atomicfile"
	"github.com/admitd/admit/internal/auth/tokens"
	"github.com/admitd/admit/internal/input"
)

// AdminToken is an administrator's bearer token that a node generates and keeps in its data directory. It needs no
// setup: whoever can read the data may administer the node. A node without a tokens file has one, and requires it for
// writes over HTTP.
type AdminToken struct {
	File, Secret string
	// Required means that every call needs the token. See RequireAdminToken.
	Required bool
}

// RequireAdminToken makes a node without configured credentials refuse calls that lack its AdminToken, on gRPC and
// HTTP. Health checks and the web UI's static files need no token.
func RequireAdminToken() Option {
	return func(n *Node) {
		n.adminToken = &AdminToken{Required: true}
		g := &guard{security: n.security} // refuses everybody until loadAdminToken has run
		n.security.guard, n.security.httpGuard = g, g
	}
}

// AdminToken returns the node's admin token, or nil if it has none.
func (n *Node) AdminToken() *AdminToken { return n.adminToken }

// loadAdminToken reads the admin token, and first creates it if it is missing. It must run after openStore, which
// creates and locks the data directory.
func (n *Node) loadAdminToken(context.Context) error {
	if n.security.httpGuard == nil {
		n.adminToken = &AdminToken{}
	}
	t := n.adminToken
	if t == nil {
		return nil
	}
	t.File = filepath.Join(n.cfg.Data, "admin.token")
	_, err := os.Lstat(t.File)
	if errors.Is(err, fs.ErrNotExist) {
		err = writePrivateFile(t.File, tokens.New()+"\n")
	}
	if err != nil {
		return fmt.Errorf("create the admin token: %w", err)
	}
	t.Secret, err = input.Token(t.File)
	if err != nil {
		return fmt.Errorf("admin token: %w; delete the file to get a new token", err)
	}
	if !t.Required {
		return nil
	}
	set, err := tokens.Parse(t.File, tokens.Line("admin", t.Secret))
	if err != nil {
		return err
	}
	n.security.tokens.Store(set)
	return nil
}

// writePrivateFile creates a file with mode 0600. After a crash, the file is either whole or missing.
func writePrivateFile(path, text string) error {
	return atomicfile.Write(path, func(f *os.File) error {
		_, err := f.WriteString(text)
		return err
	})
}
