package e2e

import (
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// The pages of `admitctl replay --html` and `admitctl simulate --html`, in a real Chromium.
func TestPageReplay(t *testing.T) {
	t.Parallel()
	chromium, python := reserveBrowser(t)
	runBrowser(t, python, "page_replay.py", []string{chromium, harness.Binary(t, "admitctl"), harness.Folder(t)}, nil)
}
