package sidecar

import (
	"path/filepath"
	"testing"
)

// What is wrong with the files is told with their keys.
func TestFilesThatCannotBeUsed(t *testing.T) {
	cfg := Config{Upstream: []string{"127.0.0.1:1"}, CACert: filepath.Join(t.TempDir(), "none")}
	if err := Check(cfg); err == nil || err.Error()[:9] != "ca_cert: " {
		t.Errorf("got %v", err)
	}
}
