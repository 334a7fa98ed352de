package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
	"github.com/admitd/admit/internal/dev/mark"
)

// newcomer has an empty directory and the files of `make dist`, but no Go and no admit.
type newcomer struct {
	dir   string
	shell *terminal
}

// releaseFiles returns a directory that `.ci/nightly release` builds. That part selects its tests by prefix.
func releaseFiles(t *testing.T, env, prefix string) string {
	t.Helper()
	if !strings.HasPrefix(t.Name(), prefix) {
		t.Fatalf("no run includes this test: start its name with %s", prefix)
	}
	return mark.Prepared(t, env, "release", "building the packages and the site takes minutes of CPU")
}

// distDir returns the directory of the built packages, or skips the test.
func distDir(t *testing.T) string {
	t.Helper()
	return releaseFiles(t, "ADMIT_DIST", "TestDist")
}

func newNewcomer(t *testing.T) *newcomer {
	t.Helper()
	dist := distDir(t)
	n := &newcomer{dir: harness.Folder(t)}
	n.shell = openTerminal(t, n.dir, "DIST="+dist, "PATH="+pathWithout(t, "go", "admitd", "admitctl"), "ADMITD=", "npm_config_audit=false")
	return n
}

// pathWithout returns a directory with links to all other programs on PATH.
func pathWithout(t *testing.T, programs ...string) string {
	t.Helper()
	links := t.TempDir()
	for _, dir := range filepath.SplitList(os.Getenv("PATH")) {
		entries, _ := os.ReadDir(dir) // PATH may name missing directories
		for _, e := range entries {
			if !slices.Contains(programs, e.Name()) {
				_ = os.Symlink(filepath.Join(dir, e.Name()), filepath.Join(links, e.Name())) // the first of a name wins
			}
		}
	}
	return links
}

func (n *newcomer) installGo(t *testing.T) {
	t.Helper()
	program, err := exec.LookPath("go")
	if err != nil {
		t.Fatal(err)
	}
	n.shell.export(t, "PATH=$PATH:"+filepath.Dir(program))
}

// run enters commands, which must succeed, and returns the output of the last.
func (n *newcomer) run(t *testing.T, commands ...string) (output string) {
	t.Helper()
	for _, command := range commands {
		n.shell.enter(t, command)
		lines, code := n.shell.finish(t)
		if output = strings.Join(lines, "\n"); code != 0 {
			t.Fatalf("$ %s\nexited with %d:\n%s", command, code, output)
		}
	}
	return output
}

func (n *newcomer) save(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(n.dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// file returns the name in a block's first line, if it has one, and the text below it.
func (b block) file() (name, text string) {
	if words := strings.Fields(b.lines[0]); len(words) == 2 && (words[0] == "#" || words[0] == "//") {
		return words[1], strings.Join(b.lines[1:], "\n") + "\n"
	}
	return "", ""
}

// The test helpers must find the packaged program although it is not on PATH.
func TestDistInstallAndTestingGuides(t *testing.T) {
	t.Parallel()
	for section, commands := range map[string][]string{
		"Python":  {"pip install pytest", "deactivate", "! command -v admitd", "venv/bin/pytest test_mail.py | grep '4 passed'"},
		"Node.js": {"PATH=${PATH#*:}", "! command -v admitd", "node --test-reporter=tap mail_test.mjs | grep '# pass 4'"},
	} {
		t.Run(section, func(t *testing.T) {
			t.Parallel()
			n := newNewcomer(t)
			n.followSection(t, "From release files", map[string]string{"Python": "Python", "Node.js": "npm"}[section])
			for _, b := range blocks(readPage(t, "docs/guides/testing.md")) {
				if name, text := b.file(); name != "" {
					n.save(t, name, text)
				} else if b.section == section {
					n.run(t, b.lines...)
				}
			}
			version := "v" + strings.TrimSpace(readPage(t, "VERSION")) + ","
			n.run(t, "admitd --version | grep -F "+version, "admitctl version | grep -F "+version)
			n.run(t, commands...)
		})
	}
}

func TestDistFiles(t *testing.T) {
	t.Parallel()
	n, version := newNewcomer(t), strings.TrimSpace(readPage(t, "VERSION"))
	checked := n.run(t, `(cd "$DIST" && shasum -a 256 -c checksums.txt)`)
	for name := range strings.FieldsSeq(n.run(t, `ls "$DIST" | grep -v checksums`)) {
		if !strings.Contains(name, version) || !strings.Contains(checked, name+": OK") {
			t.Errorf("%s needs version %s and a checksum", name, version)
		}
	}
	if large := n.run(t, `find "$DIST" -name '*client*' -size +300k`); large != "" {
		t.Errorf("an SDK is over 300 KB: %s", large)
	}
	n.run(t, `tar -xzf "$DIST"/admit_*_`+runtime.GOOS+"_"+runtime.GOARCH+".tar.gz")
	for _, chart := range []string{"deploy/helm/admit", `"$DIST"/admit-` + version + ".tgz"} {
		n.run(t, "helm template "+chart+" --set=image.repository=admit,image.tag=test")
	}
}
