package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

func TestDocsReplay(t *testing.T) {
	t.Parallel()
	o := newNodeOperator(t, "guides/replay.md")
	if err := os.CopyFS(o.dir, os.DirFS(filepath.Join(harness.Root(t), "examples/replay"))); err != nil {
		t.Fatal(err)
	}
	followPage(t, "docs/guides/replay.md", o.follow)
}
