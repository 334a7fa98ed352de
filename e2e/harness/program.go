package harness

import (
	"path"
	"testing"
)

// Program is like Binary, for a main package anywhere in the module.
func Program(t testing.TB, pkg string) string {
	t.Helper()
	return built(t, path.Base(pkg), "build", "./"+pkg)
}
