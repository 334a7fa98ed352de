package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// TestGoQuickStart runs the program in docs/reference/go.md and compares its output with the page.
func TestGoQuickStart(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/go.md")
	check(t, err)
	firstBlock := func(language string) string {
		_, rest, _ := strings.Cut(string(page), "```"+language+"\n")
		block, _, _ := strings.Cut(rest, "```")
		return block
	}
	dir := t.TempDir()
	source, program := filepath.Join(dir, "main.go"), filepath.Join(dir, "main")
	check(t, os.WriteFile(source, []byte(firstBlock("go")), 0o600))
	if out, err := exec.Command("go", "build", "-o", program, source).CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}

	d := singleNode(t)
	running := startDriver(t, []string{program}, d.environ(d.node))
	running.expect(strings.Split(strings.TrimSpace(firstBlock("text")), "\n")...)
	check(t, running.cmd.Process.Signal(os.Interrupt))
	running.close()
}
