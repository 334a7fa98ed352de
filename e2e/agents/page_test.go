//go:build linux

package agents

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/admitd/admit/e2e/harness"
)

// machine is a directory in which somebody follows the page.
type machine struct {
	page, dir string
	env       []string // all of it: nothing is inherited
	profile   string   // the page's exports
}

// startProxy follows the page as its operator, with a mock in place of both providers.
func startProxy(t *testing.T, provider string) *machine {
	t.Helper()
	page := strings.NewReplacer("llm.example.com", "127.0.0.1", "https://api.openai.com", provider, "https://api.anthropic.com", provider).
		Replace(read(t, harness.Root(t), "docs/guides/coding-agents.md"))
	m := newMachine(t, page, harness.Binary(t, "admitd"), harness.Binary(t, "admitctl"))
	for _, account := range []string{"openai-1", "openai-2", "anthropic-1", "anthropic-2"} {
		m.write(t, account+".key", account+"\n")
	}
	m.write(t, "prices.json", prices)
	m.follow(t, "Start the proxy") // the proxy ends with the PID namespace
	if !harness.Eventually(patience, func() bool { return strings.Contains(read(t, m.dir, "proxy.log"), "listen=") }) {
		t.Fatalf("the proxy did not start:\n%s", read(t, m.dir, "proxy.log"))
	}
	return m
}

// developer returns a new home that has a team's key and the agents.
func (m *machine) developer(t *testing.T, team string) *machine {
	t.Helper()
	node, err := exec.LookPath("node")
	must(t, err)
	d := newMachine(t, m.page, filepath.Join(os.Getenv(modulesEnv), ".bin/codex"), node)
	d.write(t, ".admit/team.key", read(t, m.dir, team+".key"))
	d.write(t, ".admit/ca.crt", read(t, m.dir, "tls/ca.crt"))
	return d
}

func newMachine(t *testing.T, page string, programs ...string) *machine {
	m, path := &machine{page: page, dir: harness.Folder(t)}, ""
	for _, program := range programs {
		path += filepath.Dir(program) + ":"
	}
	m.env = []string{"HOME=" + m.dir, "PATH=" + path + "/usr/bin:/bin"}
	return m
}

var (
	fenced   = regexp.MustCompile("(?s)```(\\w+)\n(.*?)```")
	fileName = regexp.MustCompile(`^# (?:~/)?(\S+)\n`)
)

// follow saves the files of a section and runs its commands, and returns their output.
func (m *machine) follow(t *testing.T, heading string) (output string) {
	t.Helper()
	_, section, _ := strings.Cut(m.page, "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	blocks := fenced.FindAllStringSubmatch(section, -1)
	if len(blocks) == 0 {
		t.Fatalf("the page has no blocks under %q", heading)
	}
	for _, block := range blocks {
		switch lang, text := block[1], block[2]; {
		case lang != "sh":
			m.write(t, fileName.FindStringSubmatch(text)[1], text)
		case strings.HasPrefix(text, "export "):
			m.profile += text
		default:
			output += m.run(t, text)
		}
	}
	return output
}

// try runs a shell script, and returns all that it printed.
func (m *machine) try(t *testing.T, script string) (string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "--noprofile", "--norc", "-ec", m.profile+script)
	cmd.Dir, cmd.Env, cmd.WaitDelay = m.dir, m.env, patience/10
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (m *machine) run(t *testing.T, script string) string {
	t.Helper()
	out, err := m.try(t, script)
	if err != nil {
		t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return out
}

func (m *machine) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(m.dir, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(text), 0o600))
}

func read(t *testing.T, path ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return string(data)
}
