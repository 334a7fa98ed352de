package sidecar

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/admitd/admit/cmd/admitd/internal/config"
	"github.com/admitd/admit/internal/auth/certs"
	admitv1 "github.com/admitd/admit/proto/admit/v1"
)

func TestNewCANeedsNoSignal(t *testing.T) {
	old, current := t.TempDir(), t.TempDir()
	for _, dir := range []string{old, current} {
		if _, err := certs.Init(dir, []certs.Subject{{Name: "node-1"}}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	n := realNode(t, func(c *config.Config) {
		c.TLSCert, c.TLSKey = filepath.Join(current, "node-1.crt"), filepath.Join(current, "node-1.key")
	})
	ca := filepath.Join(old, "ca.crt")
	p, _ := runs(t, n, Config{Listen: "127.0.0.1:0", CACert: ca})
	connects := func() bool {
		_, err := p.client.Status().QueueHealth(soon(t), &admitv1.QueueHealthRequest{})
		return err == nil
	}
	if connects() {
		t.Fatal("connected to a node of another CA")
	}
	if err := os.Rename(filepath.Join(current, "ca.crt"), ca); err != nil {
		t.Fatal(err)
	}
	eventually(t, "a connection with the new CA", connects)
}
